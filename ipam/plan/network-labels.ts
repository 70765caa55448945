/** Labels of a network, which the `namespaceSelector` of a policy selects. */
import {
  clusterLabel,
  isLabelKey,
  isLabelValue,
  type Labels,
  labelSyntax,
  networkNameLabel,
  nodesLabel,
} from "../../policy/index.ts";

/** All nodes receive all networks, so their labels are few. */
export const networkLabelsMax = 32;

/** Labels to set; null removes one. */
export type LabelChanges = Readonly<Record<string, string | null>>;

/** Returns the labels after the changes, sorted by name. @throws what `fail` returns */
export function changeLabels(current: Labels, changes: LabelChanges, fail: (why: string) => Error): Labels {
  const labels = Object.entries({ ...current, ...changes }).filter(
    (label): label is [string, string] => label[1] !== null,
  );
  if (labels.length > networkLabelsMax)
    throw fail(`it would have ${labels.length} labels, the maximum is ${networkLabelsMax}; remove some`);
  if (Object.hasOwn(changes, networkNameLabel))
    throw fail(`the label ${networkNameLabel} is always the network's name; omit it`);
  for (const [key, value] of labels) {
    if (key === nodesLabel) throw fail(`the label ${key} is reserved for selecting nodes; choose another`);
    if (key === clusterLabel) throw fail(`the label ${key} is reserved for selecting pods; choose another`);
    if (!isLabelKey(key)) throw fail(`label name ${JSON.stringify(key)} is invalid; use ${labelSyntax}`);
    if (!isLabelValue(value))
      throw fail(`value ${JSON.stringify(value)} of label ${key} is invalid; use ${labelSyntax}`);
  }
  return Object.fromEntries(labels.toSorted(([a], [b]) => (a < b ? -1 : 1)));
}
