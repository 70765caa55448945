/** For `npm test -- --record`, writes measured seconds into `test/plan.ts`. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";

const planPath = join(import.meta.dirname, "plan.ts");

export function recordSeconds(measured: ReadonlyMap<string, number>): void {
  writeFileSync(planPath, withSeconds(readFileSync(planPath, "utf8"), measured));
}

/** A file without a row is a unit test, and gets one in `quick` if it takes more than a second. */
export function withSeconds(table: string, measured: ReadonlyMap<string, number>): string {
  const added = [...measured]
    .filter(([path, seconds]) => seconds > 1 && !table.includes(`"${path}"`))
    .map(([path, seconds]) => `    [${seconds}, "${path}"],\n`);
  return table
    .replace(/\[(\d+), "([^"]+)"/g, (_, seconds, path) => `[${measured.get(path) ?? seconds}, "${path}"`)
    .replace("  quick: [\n", (start) => start + added.join(""));
}
