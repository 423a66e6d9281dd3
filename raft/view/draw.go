package view

import "embed"

// Files are the renderer: diagram.css, and JavaScript modules of which diagram.js is the
// entry point. A page loads them as they are.
//
//go:embed [a-z]*.js [a-z]*.css
var Files embed.FS
