/**
 * Label selectors: requirements that all must hold. Without a requirement a selector matches everything.
 *
 * Source: https://kubernetes.io/docs/concepts/overview/working-with-objects/labels/#label-selectors
 */

export type Labels = Readonly<Record<string, string>>;

export interface LabelRequirement {
  readonly key: string;
  readonly operator: "In" | "NotIn" | "Exists" | "DoesNotExist";
  /** Sorted; empty for Exists and DoesNotExist. */
  readonly values: readonly string[];
}

/** Sorted, so that equal selectors have the same JSON. */
export type LabelSelector = readonly LabelRequirement[];

export function matchesLabels(selector: LabelSelector, labels: Labels): boolean {
  return selector.every((requirement) => holds(requirement, labels));
}

/** Whether the selector matches nothing that lacks this label. */
export function requiresLabel(selector: LabelSelector, label: string): boolean {
  return selector.some(({ key, operator }) => key === label && (operator === "In" || operator === "Exists"));
}

function holds({ key, operator, values }: LabelRequirement, labels: Labels): boolean {
  const value = Object.hasOwn(labels, key) ? labels[key] : undefined;
  switch (operator) {
    case "In":
      return value !== undefined && values.includes(value);
    case "NotIn":
      return value === undefined || !values.includes(value);
    case "Exists":
      return value !== undefined;
    case "DoesNotExist":
      return value === undefined;
    default:
      return operator satisfies never;
  }
}

/** Sorts requirements and their values, and drops repeated ones. */
export function labelSelector(requirements: readonly LabelRequirement[]): LabelSelector {
  const texts = requirements.map(({ key, operator, values }) =>
    JSON.stringify({ key, operator, values: [...new Set(values)].sort() }),
  );
  return [...new Set(texts)].sort().map((text) => JSON.parse(text) as LabelRequirement);
}
