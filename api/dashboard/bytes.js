// Keys and values are any bytes. The scripts keep them in strings with one character for each
// byte, which sort and begin like the keys in the store.

/** @typedef {string} Bytes */

/** @type {(array: Uint8Array) => Bytes} */
export const fromArray = array => Array.from(array, byte => String.fromCharCode(byte)).join('')

/** @type {(text: string) => Bytes} */
export const fromText = text => fromArray(new TextEncoder().encode(text))

/** @type {(bytes: Bytes) => string} */
export const toText = bytes => new TextDecoder('utf-8', {ignoreBOM: true}).decode(Uint8Array.from(bytes, c => c.charCodeAt(0)))

/** @type {(number: number, digits: number) => string} */
const hex = (number, digits) => number.toString(16).padStart(digits, '0')

/** @type {(bytes: Bytes) => string} */
export const percentEncode = bytes => bytes.replace(/[^\w.~-]/g, c => '%' + hex(c.charCodeAt(0), 2))

/** @type {(text: string) => Bytes} */
export const percentDecode = text => fromText(text).replace(/%([\da-f]{2})/gi, (_, digits) => String.fromCharCode(parseInt(digits, 16)))

// character matches one character of valid UTF-8 (RFC 3629, section 4), or else one byte.
const character = /[\xc2-\xdf][\x80-\xbf]|(?:\xe0[\xa0-\xbf]|[\xe1-\xec\xee\xef][\x80-\xbf]|\xed[\x80-\x9f])[\x80-\xbf]|(?:\xf0[\x90-\xbf]|[\xf1-\xf3][\x80-\xbf]|\xf4[\x80-\x8f])[\x80-\xbf]{2}|[^]/g

// invisible matches the characters that cannot be told apart, or that rearrange others.
const invisible = /(?! )[\p{C}\p{Z}\p{Default_Ignorable_Code_Point}]/u

/** @type {Record<string, string>} */
const letters = {a: '\x07', b: '\b', f: '\f', n: '\n', r: '\r', t: '\t', v: '\v'}

/**
 * runs divides bytes into text that can be shown as it is, and escape sequences like those of Go.
 * @param {Bytes} bytes
 * @param {string} [allowed] control characters that need no escape sequence
 */
export function runs(bytes, allowed = '') {
  /** @type {{text: string, escaped: boolean}[]} */
  const found = []
  for (const {0: one, index} of bytes.matchAll(character)) {
    const decoded = one.length === 1 ? one : toText(one), invalid = one.length === 1 && one >= '\x80'
    const lastSpace = one === ' ' && index === bytes.length - 1
    const escaped = invalid || lastSpace || invisible.test(decoded) && !allowed.includes(decoded)
    const text = escaped ? escapeSequence(decoded, one.length === 1) : decoded, last = found.at(-1)
    if (last?.escaped === escaped) last.text += text
    else found.push({text, escaped})
  }
  return found
}

/** @type {(c: string, isByte: boolean) => string} */
function escapeSequence(c, isByte) {
  const code = c.codePointAt(0) ?? 0
  if (isByte) return '\\' + (Object.keys(letters).find(letter => letters[letter] === c) ?? 'x' + hex(code, 2))
  return code > 0xffff ? '\\U' + hex(code, 8) : '\\u' + hex(code, 4)
}

/**
 * shownText returns the text that a table shows for bytes.
 * @param {Bytes} bytes
 */
export const shownText = bytes => runs(bytes).map(run => run.text).join('')

// escapeSequences are those that a table shows. It does not escape a backslash, so one can precede such a sequence.
export const escapeSequences = /\\(?:x(\p{AHex}{2})|(u\p{AHex}{4}|U00(?:0\p{AHex}|10)\p{AHex}{4})|([abfnrtv]))/gu

/**
 * unescape replaces escape sequences. Any other backslash stands for itself.
 * @type {(bytes: Bytes) => Bytes}
 */
export const unescape = bytes => bytes.replace(escapeSequences,
  (_, byte, code, letter) => byte ? String.fromCharCode(parseInt(byte, 16)) : code ? fromText(String.fromCodePoint(parseInt(code.slice(1), 16))) : letters[letter])

/**
 * unquote returns the bytes of a string that Go has quoted, given the text between the quotes.
 * @type {(text: string) => Bytes}
 */
export const unquote = text => fromText(text).split(/\\([\\"])/).map(unescape).join('')

/**
 * beginning returns at most length bytes, without half a character at the end.
 * @type {(bytes: Bytes, length: number) => Bytes}
 */
export const beginning = (bytes, length) => bytes.length <= length ? bytes : bytes.slice(0, length).replace(/[\xc2-\xf4][\x80-\xbf]{0,2}$/, '')
