/** `npm run docs [-- NAME…]`: writes the list of the features' declarations, and the generated pages of docs/reference. */
import { writeFileSync } from "node:fs";
import { featureList, featureListPath } from "./feature-list.ts";

// The pages are made from this list, so it is written before their code loads.
writeFileSync(featureListPath, featureList());
const { declarationJsonSchema } = await import("../../features/sets/declaration/index.ts");
const { generatePage, pageNames, pagePath } = await import("./generate.ts");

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
if (selected.length === 0) {
  const path = pagePath("declaration").replace(/md$/, "schema.json");
  writeFileSync(path, `${JSON.stringify(declarationJsonSchema(), null, 2)}\n`);
  process.stdout.write("wrote docs/reference/declaration.schema.json\n");
}
