package platform

import (
	"errors"
	"slices"
	"syscall"
)

// windowsErrors are the numbers with which Windows reports the errors that balsa tells apart. It
// never returns the constants of package syscall that have the names from Unix.
var windowsErrors = map[syscall.Errno][]syscall.Errno{
	syscall.EADDRINUSE:    {10048},        // WSAEADDRINUSE
	syscall.EADDRNOTAVAIL: {10049},        // WSAEADDRNOTAVAIL
	syscall.ECONNRESET:    {10053, 10054}, // WSAECONNABORTED, WSAECONNRESET
	syscall.ECONNREFUSED:  {10061},        // WSAECONNREFUSED
	syscall.EPIPE:         {109, 232},     // ERROR_BROKEN_PIPE, ERROR_NO_DATA
	syscall.EAGAIN:        {32},           // ERROR_SHARING_VIOLATION: another process has locked the file
}

// IsErrno is like [errors.Is], but also recognizes the number that Windows uses for the error.
func IsErrno(err error, errno syscall.Errno) bool {
	return errors.Is(err, errno) || windows && isWindowsError(err, errno)
}

func isWindowsError(err error, errno syscall.Errno) bool {
	return slices.ContainsFunc(windowsErrors[errno], func(number syscall.Errno) bool { return errors.Is(err, number) })
}
