// @ts-check
// Keys and values are arbitrary bytes. The page holds them as strings with one character for each byte.

const CHARACTER = new RegExp([/[\xc2-\xdf][\x80-\xbf]/, /[\xe0-\xef][\x80-\xbf]{2}/, /[\xf0-\xf4][\x80-\xbf]{3}/, /[^ -~]/]
  .map((part) => part.source).join("|"), "g");
const utf8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/** @param {string} bytes */
export const toArray = (bytes) => Uint8Array.from(bytes, (byte) => byte.charCodeAt(0));

/** Decodes UTF-8, and writes invalid bytes and invisible characters as \xNN. @param {string} bytes */
export const valueText = (bytes) => bytes.replace(CHARACTER, (sequence) => {
  try {
    const character = utf8.decode(toArray(sequence));
    if (/[\n\t]|[^\p{Cc}\p{Cf}]/u.test(character)) return character;
  } catch {
    // It is not UTF-8.
  }
  return [...sequence].map((byte) => `\\x${byte.charCodeAt(0).toString(16).padStart(2, "0")}`).join("");
});

/** The same on one line, and with backslashes doubled so that no two names look alike. @param {string} bytes */
export const nameText = (bytes) =>
  valueText(bytes.replaceAll("\\", "\\\\")).replaceAll("\n", "\\x0a").replaceAll("\t", "\\x09");

/** @param {string} text */
export const encode = (text) => Array.from(new TextEncoder().encode(text), (byte) => String.fromCharCode(byte)).join("");

/** Returns a glob pattern that matches only these bytes. @param {string} bytes */
export const escapeGlob = (bytes) => bytes.replace(/[*?[\]\\]/g, "\\$&");

/** Converts a typed pattern, in which \xNN stands for a byte. @param {string} text */
export const parsePattern = (text) => encode(text).replace(/\\x([0-9a-f]{2})|\\[^]/gi,
  (whole, hex) => (hex ? escapeGlob(String.fromCharCode(parseInt(hex, 16))) : whole));

/** Returns the only key that a pattern matches, or undefined if it has wildcards. @param {string} pattern */
export const literalOf = (pattern) =>
  (/[*?[]/.test(pattern.replace(/\\[^]/g, "")) ? undefined : pattern.replace(/\\([^])/g, "$1"));

/** The hash slot, as in the Redis Cluster specification. @param {string} key */
export function slotOf(key) {
  let crc = 0;
  for (const byte of toArray(/^[^{]*\{([^}]*)\}/.exec(key)?.[1] || key)) {
    crc ^= byte << 8;
    for (let bit = 0; bit < 8; ++bit) crc = ((crc << 1) ^ (crc & 0x8000 ? 0x1021 : 0)) & 0xffff;
  }
  return crc & 0x3fff;
}
