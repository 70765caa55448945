/**
 * Quotes the text of users and of other programs for Heddle's own sentences. Operators paste advised commands into a root
 * shell, and such a command stands between backticks, so no result contains a backtick or an invisible character.
 *
 * Source: POSIX.1-2024, Shell Command Language 2.2.2 and 2.2.4.
 */

const unsafe = /[`\p{C}\p{Zl}\p{Zp}]/gu;

/** Returns one word of a shell command. A shell that lacks `$'…'` reads another text, but still one literal word. */
export function shellWord(text: string): string {
  // zsh replaces a word that begins with `=`.
  if (/^(?!=)[\w@%+=:,./-]+$/.test(text)) return text;
  if (text.search(unsafe) < 0) return `'${text.replaceAll("'", "'\\''")}'`;
  const octal = (byte: number) => `\\${byte.toString(8).padStart(3, "0")}`;
  return `$'${text.replace(/[^\w ./-]/gu, (char) => Array.from(new TextEncoder().encode(char), octal).join(""))}'`;
}

/** Joins commands into one shell line that stops at the first failure. */
export function shellLine(commands: readonly (readonly string[])[]): string {
  return commands.map((command) => command.map(shellWord).join(" ")).join(" && ");
}

/** Returns the last words of a command, for names that may begin with a dash and must not become options. */
export function shellOperands(...texts: readonly string[]): string {
  return [...(texts.some((text) => text.startsWith("-")) ? ["--"] : []), ...texts.map(shellWord)].join(" ");
}

/** Returns a name for a sentence: a plain one as it is, and any other as a JSON string. */
export function shownName(text: string): string {
  if (/^[\w@:./-]+$/.test(text)) return text;
  const escaped = (unit: string) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`;
  return JSON.stringify(text).replace(unsafe, (char) => char.split("").map(escaped).join(""));
}
