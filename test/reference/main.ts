/** `npm run docs [-- NAME…]`: writes the generated pages of docs/reference. */
import { writeFileSync } from "node:fs";
import { generatePage, pageNames, pagePath } from "./generate.ts";

const selected = process.argv.slice(2);
const unknown = selected.filter((name) => !pageNames.includes(name));
if (unknown.length > 0) {
  process.stderr.write(`no generated page is named ${unknown.join(", ")}; use ${pageNames.join(", ")}\n`);
  process.exit(2);
}
for (const name of selected.length > 0 ? selected : pageNames) {
  writeFileSync(pagePath(name), await generatePage(name));
  process.stdout.write(`wrote docs/reference/${name}.md\n`);
}
