/** The manual's tables of differences from one host, and the search for their cures in a status. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { projectRoot } from "../rules/source-files.ts";

/** The row that occurs in every case, but only with some versions of Docker. */
export const mappedHostname = "mapped-hostname";

/**
 * The rows that need certain versions of Docker, a confined agent, or a view from outside. The tests `docker-recent-options`,
 * `container-names` and `differences` have them.
 */
export const ofOtherTests: readonly string[] = [
  "ipv6-only",
  "interface-name",
  "own-dns",
  "outgoing-address",
  "ignored-option",
];

/** The differences that any file with a published port has. No case needs to expect them. */
export const commonDifferences = [
  { id: "docker-port", container: "", observations: "^docker port shows|reaches port (any|\\d+-\\d+):" },
  { id: "proxy-source", container: "", observations: " appears to .*: a gateway on Docker, but " },
] as const;

interface Listed {
  /** How the status shows it: `problem`, `remark` or `none`. */
  readonly kind: string;
  readonly cure: string;
}

/** Returns the rows that begin with an ID. */
export function listedDifferences(): Map<string, Listed> {
  const page = readFileSync(join(projectRoot, "docs/guides/compose.md"), "utf8");
  const rows = page.matchAll(/^\| `([^`]+)` \| (problem|remark|none) \|.*\| (.*) \|$/gm);
  return new Map(rows.map(([, id = "", kind = "", cure = ""]) => [id, { kind, cure }]));
}

/** Returns true if one object in the JSON of a status has both the container and the cure in its own texts. */
export function namesCure(status: unknown, container: string, cure: string): boolean {
  if (typeof status !== "object" || status === null) return false;
  const values = Object.values(status);
  const text = plain(values.filter((value) => typeof value === "string").join("\n"));
  if (text.includes(plain(container)) && text.includes(plain(cure))) return true;
  return values.some((value) => namesCure(value, container, cure));
}

function plain(text: string): string {
  return text.toLowerCase().replace(/`|\.$/g, "");
}
