/** The table "Differences from one host" of the guide, and the search for its cures in a status. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { projectRoot } from "../rules/source-files.ts";

/** The row that occurs in every case, but only with some versions of Docker. */
export const mappedHostname = "mapped-hostname";

/** Returns the cure of each row by the row's first cell. */
export function listedDifferences(): Map<string, string> {
  const guide = readFileSync(join(projectRoot, "docs/guides/compose.md"), "utf8");
  const [section = ""] = (guide.split("## Differences from one host\n")[1] ?? "").split("\n#");
  const rows = section.matchAll(/^\| `([^`]+)` \|.*\| (.*) \|$/gm);
  return new Map(rows.map(([, id = "", cure = ""]) => [id, cure]));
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
