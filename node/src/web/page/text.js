// Makes untrusted text safe to display.
//
// Characters that reorder or hide other characters are escaped, except where a script needs them: joiners in Persian,
// Indic scripts and emoji, word breaks in Thai, and direction marks in Hebrew.

/** Control characters and invisible characters. */
const HIDDEN = String.raw`[\p{Cc}\p{Cf}\p{Cs}\p{Zl}\p{Zp}\p{Default_Ignorable_Code_Point}]`;
const scripts = (names) => `[${names.replace(/(\w+) ?/g, "\\p{scx=$1}")}]`;
const JOINING = scripts(
  "Arab Syrc Nkoo Mong Deva Beng Guru Gujr Orya Taml Telu Knda Mlym Sinh Mymr Khmr Tibt",
);
const UNSPACED = scripts("Thai Laoo Khmr Mymr");
const RIGHT_TO_LEFT = scripts("Arab Hebr Syrc Thaa Nkoo");
const EMOJI = String.raw`\p{Extended_Pictographic}`;
const tags = (letters) => String.fromCodePoint(...[...letters].map((one) => 0xe0000 + one.codePointAt(0)));
const ORDINARY = [
  String.raw`(?<=${JOINING})[\u200c\u200d]`,
  String.raw`(?<=${EMOJI}[\ufe0f\p{Emoji_Modifier}]?)\u200d(?=${EMOJI})`,
  String.raw`(?<=${EMOJI})[\ufe0e\ufe0f]|(?<=[0-9#*])\ufe0f(?=\u20e3)`,
  // The flags of England, Scotland and Wales.
  String.raw`(?<=\u{1f3f4})\u{e0067}\u{e0062}(?:${["eng", "sct", "wls"].map(tags).join("|")})\u{e007f}`,
  String.raw`(?<=\p{sc=Han})\p{Variation_Selector}|(?<=\p{sc=Mong})(?<!${HIDDEN})[\u180b-\u180f]`,
  String.raw`(?<=${UNSPACED})\u200b(?=${UNSPACED})`,
  String.raw`(?<=${RIGHT_TO_LEFT})(?<!${HIDDEN})[\u200e\u200f\u061c]`,
  // Arabic signs that span the digits after them.
  String.raw`[\u0600-\u0605\u06dd]`,
].join("|");
/** Marks beyond the eighth on one letter would cover other lines. */
const DOUBTFUL = new RegExp(String.raw`(${ORDINARY})|${HIDDEN}|(?<=\p{M}{8})\p{M}`, "gu");
const ESCAPES = { "\n": "\\n", "\r": "\\r", "\t": "\\t" };

/** At most `limit` characters of a text, safe to show. */
export function plain(text, limit = 400) {
  const letters = [...String(text).slice(0, 2 * limit + 2)];
  const kept = letters.slice(0, limit).join("");
  const escaped = (one) => ESCAPES[one] ?? `\\u{${one.codePointAt(0).toString(16)}}`;
  return (
    kept.replace(DOUBTFUL, (one, ordinary) => ordinary ?? escaped(one)) + (letters.length > limit ? "…" : "")
  );
}

/** Quotes untrusted text for use in a message. */
export function quoted(text) {
  return `“${plain(text, 80)}”`;
}

/** A pasted address or name without the spaces and invisible characters around it. */
export function bare(text) {
  return text.replace(new RegExp(String.raw`^(?:\s|${HIDDEN})+|(?:\s|${HIDDEN})+$`, "gu"), "");
}
