// Keys and values are bytes: base64 on the wire, text where they are text.

export const SLASH = 47, ZERO = Uint8Array.of(0);

export function fromBase64(base64) {
  const text = atob(base64 ?? ""), bytes = new Uint8Array(text.length);
  for (let i = 0; i < text.length; i++) bytes[i] = text.charCodeAt(i);
  return bytes;
}

export function toBase64(bytes) {
  let text = "";
  for (const byte of bytes) text += String.fromCharCode(byte);
  return btoa(text);
}

export const encode = (text) => new TextEncoder().encode(text);

const utf8 = new TextDecoder("utf-8", { ignoreBOM: true });
const REPLACEMENT = "\ufffd", SURROGATES = 0xdc00;

/** null: it is not UTF-8, or has a control character other than a tab or a line end. */
export function decode(bytes) {
  try {
    const text = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(bytes);
    return /[^\P{Cc}\t\n\r]/u.test(text) ? null : text;
  } catch {
    return null;
  }
}

/** A byte that is not UTF-8 becomes a lone surrogate, which no UTF-8 decodes to. */
function decodeAll(bytes) {
  const characters = [];
  for (let at = 0; at < bytes.length;) {
    const lead = bytes[at], length = lead < 0xc0 ? 1 : lead < 0xe0 ? 2 : lead < 0xf0 ? 3 : 4;
    const character = lead < 0x80 ? String.fromCharCode(lead) : utf8.decode(bytes.subarray(at, at + length));
    const isValid = !character.includes(REPLACEMENT);
    characters.push(isValid ? character : String.fromCharCode(SURROGATES + lead));
    at += isValid ? length : 1;
  }
  return characters.join("");
}

const ESCAPES = Array.from({ length: 256 }, (_, byte) => `\\x${byte.toString(16).padStart(2, "0")}`);

function escapeCharacter(character) {
  const code = character.codePointAt(0);
  if (code < 0x80 || (code & ~0xff) === SURROGATES) return ESCAPES[code & 0xff];
  return Array.from(encode(character), (byte) => ESCAPES[byte]).join("");
}

/** What is no text or cannot be seen, and a backslash that would be read as an escape. */
const UNREADABLE = /[\p{Cs}\p{Cc}\p{Cf}\p{Default_Ignorable_Code_Point}]|[^\P{Z} ]|^ | $|\\(?=x[0-9a-fA-F]{2})/gu;

const escapeText = (text) => text.replace(UNREADABLE, escapeCharacter);

/** A name on one line, with \xNN escapes, so that different names look different. fromShown() is its inverse. */
export function show(bytes) {
  const text = decodeAll(bytes), name = escapeText(text).replace(/ {2,}/g, (spaces) => ESCAPES[32].repeat(spaces.length));
  return text === text.normalize() ? name : name.replace(/\p{M}/gu, escapeCharacter); // such accents look like composed ones
}

/** A line of a difference, whose two sides must not look the same. */
export const showInvisible = (line) => line.replace(/[\r\p{Cf}\p{Default_Ignorable_Code_Point}\u0300-\u036f]|[^\P{Z} ]|[ \t]$/gu, escapeCharacter);

/** A value that is not text. It keeps its indentation, and a line ends after each escaped newline. */
export const showBinary = (bytes) => escapeText(decodeAll(bytes)).replaceAll(ESCAPES[10], `${ESCAPES[10]}\n`);

export const fromShown = (text) => join(...text.split(/\\x([0-9a-fA-F]{2})/).map((part, i) => (i % 2 === 1 ? [parseInt(part, 16)] : encode(part))));

export const join = (...parts) => Uint8Array.from(parts.flatMap((part) => Array.from(part)));

export const startsWith = (bytes, prefix) => prefix.length <= bytes.length && prefix.every((byte, i) => bytes[i] === byte);

/** The first key behind all that begin with `prefix`; a zero byte: there is no end. */
export function endOf(prefix) {
  let length = prefix.length;
  while (length > 0 && prefix[length - 1] === 255) length--;
  if (length === 0) return Uint8Array.of(0);
  const end = prefix.slice(0, length);
  end[length - 1]++;
  return end;
}

/** In an address: every byte that is not plain as %XX. */
export const toPath = (bytes) => Array.from(bytes, (b) => (/[\w./:~-]/.test(String.fromCharCode(b)) && b < 128 ? String.fromCharCode(b) : `%${b.toString(16).padStart(2, "0")}`)).join("");

export function fromPath(path) {
  const bytes = [];
  for (let i = 0; i < path.length; i++) {
    const hex = path[i] === "%" ? parseInt(path.slice(i + 1, i + 3), 16) : NaN;
    if (Number.isNaN(hex)) bytes.push(...encode(path[i]));
    else {
      bytes.push(hex);
      i += 2;
    }
  }
  return Uint8Array.from(bytes);
}
