/** Writes suggested policies as YAML with comments. A name in a comment cannot end its line. Pure. */
import * as yaml from "yaml";
import { printable } from "../../../base/files/index.ts";
import type { SuggestedPolicy } from "./suggest-policies.ts";

/** The values of these keys, and the items of `ports`, take one line each. */
const inlineKeys: readonly unknown[] = ["matchLabels", "values", "policyTypes", "ipBlock"];

export function suggestionYaml(heading: readonly string[], policies: readonly SuggestedPolicy[]): string {
  return [commentLines(heading), ...policies.map(documentOf)].join("---\n").trimEnd();
}

function documentOf({ policy, comments }: SuggestedPolicy): string {
  // Kubernetes reads YAML 1.1, in which more words need quotes.
  const document = new yaml.Document(policy, { compat: "yaml-1.1", aliasDuplicateObjects: false });
  yaml.visit(document, {
    Pair(_, { key, value }) {
      if (!yaml.isScalar(key) || !yaml.isCollection(value)) return;
      if (inlineKeys.includes(key.value)) value.flow = true;
      if (key.value === "ports") for (const item of value.items) if (yaml.isMap(item)) item.flow = true;
    },
  });
  for (const { path, text } of comments) {
    const node = path.length > 0 ? document.getIn(path) : undefined;
    if (yaml.isNode(node))
      node.commentBefore = [node.commentBefore ?? [], ` ${printable(text)}`].flat().join("\n");
  }
  const own = comments.filter(({ path }) => path.length === 0).map(({ text }) => text);
  return commentLines(own) + document.toString({ lineWidth: 0 });
}

function commentLines(texts: readonly string[]): string {
  return texts.map((text) => `# ${printable(text)}\n`).join("");
}
