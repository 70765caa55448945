/** Returns the text of author.ts. A bundle contains it as `author.txt`. */
import { readFileSync } from "node:fs";
import { ownFile } from "../base/files/index.ts";

export function authorTypes(): string {
  return readFileSync(ownFile(import.meta.dirname, "author.ts", "author.txt"), "utf8");
}
