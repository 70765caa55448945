/** Markdown for the generated pages. */

/** Returns a page: its title, the line that names its source, and its blocks with an empty line between them. */
export function document(title: string, source: string, blocks: readonly string[]): string {
  const notice = `Generated from ${source} by \`npm run docs\`; do not edit.`;
  return `${[`# ${title}`, notice, ...blocks].filter((block) => block !== "").join("\n\n")}\n`;
}

/** Returns a table without padding, or nothing if there are no rows. */
export function table(header: readonly string[], rows: readonly (readonly string[])[]): string {
  if (rows.length === 0) return "";
  const line = (cells: readonly string[]) => `| ${cells.map(cell).join(" | ")} |`;
  return [line(header), `|${"---|".repeat(header.length)}`, ...rows.map(line)].join("\n");
}

function cell(text: string): string {
  return text.replaceAll("|", "\\|").replace(/\s*\n\s*/g, " ");
}

export function code(text: string): string {
  return `\`${text}\``;
}

/** Escapes the characters of plain text that Markdown would take for tags or emphasis. Code spans stay unchanged. */
export function prose(text: string): string {
  return text.replace(/`[^`]*`|[<*]/g, (found) => (found.length === 1 ? `\\${found}` : found));
}
