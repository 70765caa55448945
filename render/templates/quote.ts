/**
 * Makes one word of text that other people chose, such as a tag or the value of a key, so that it cannot
 * become a directive of its own. Text that a format cannot express is refused.
 *
 * Source: HAProxy configuration manual 2.2 (quoting and escaping); ngx_conf_file.c, ngx_http_script.c
 * (variables).
 */
import { FabricError } from "../../base/errors/index.ts";

// biome-ignore lint/suspicious/noControlCharactersInRegex: these are what it looks for
const control = /[\x00-\x1f\x7f]/;
/**
 * HAProxy removes quotes before it reads a line. An empty word then ends the line, a brace ends a condition, and an option of
 * an ACL changes its meaning or loads a file (manual 7.1).
 */
const haproxySyntax = /^(?:|[{}]|-[-fimMnu])$/;

/** Quotes for a double-quoted word. @throws RENDER_TEXT_REFUSED */
export function quoteHaproxy(text: string): string {
  refuse("HAProxy", text, control.test(text), "control characters");
  refuse("HAProxy", text, haproxySyntax.test(text), "a meaning of its own");
  return `"${text.replace(/["\\$]/g, "\\$&")}"`;
}

/** Also for arguments that are format strings, in which `%` begins a variable. @throws RENDER_TEXT_REFUSED */
export function quoteHaproxyFormat(text: string): string {
  return quoteHaproxy(text.replaceAll("%", "%%"));
}

/** nginx has no escape for `$`, which begins a variable. @throws RENDER_TEXT_REFUSED */
export function quoteNginx(text: string): string {
  refuse("nginx", text, control.test(text), "control characters");
  refuse("nginx", text, text.includes("$"), "a $");
  return `"${text.replace(/["\\]/g, "\\$&")}"`;
}

function refuse(format: string, text: string, isRefused: boolean, why: string): void {
  if (!isRefused) return;
  const shown = JSON.stringify(text.slice(0, 100));
  throw new FabricError(
    "RENDER_TEXT_REFUSED",
    `quote ${shown} for ${format}: it has ${why}, which ${format} cannot quote; leave it out or change it at its source`,
  );
}
