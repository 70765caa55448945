/**
 * Templates of prepared queries. `${name.full}`, `${name.prefix}`, `${name.suffix}`, `${match(N)}` and
 * `${agent.segment}` in the texts of a query are replaced by parts of the requested name; `$${` is a literal `${`.
 * (Consul, "Prepared query templates".) Heddle has one segment with an empty name.
 *
 * Cost: one pass over the query's texts per execution. `queryNameBytesMax` limits the length of names.
 */
import { FabricError, messageOf } from "../../base/errors/index.ts";
import type { QueryEntry, QueryRecord } from "../model.ts";
import { LinearRegex } from "../regex/linear-regex.ts";

type Spec = Omit<QueryRecord, "id">;
type Template = NonNullable<QueryRecord["template"]>;

interface Names {
  readonly full: string;
  readonly prefix: string;
  /** Groups of the regular expression, the whole match first; empty if there is none. */
  readonly groups: readonly string[];
}

/** @throws REGISTRY_INVALID if the template cannot be rendered for every name */
export function assertTemplate(spec: Spec): void {
  if (!spec.template) return;
  try {
    render(spec, { full: spec.name, prefix: spec.name, groups: [] });
    if (spec.template.regexp !== "") new LinearRegex(spec.template.regexp);
  } catch (cause) {
    const why = messageOf(cause);
    throw new FabricError("REGISTRY_INVALID", `Bad template: ${why}`, { cause });
  }
}

/** Returns the query for this name; a query without template is returned unchanged. */
export function renderQuery(query: QueryEntry, name: string): QueryEntry {
  if (!query.template) return query;
  const groups = regexOf(query.template)?.match(name) ?? [];
  return { ...query, ...render(query, { full: name, prefix: query.name, groups }) };
}

/** Compiled with the first name, because DNS clients may ask for thousands per second. */
const compiled = new WeakMap<Template, LinearRegex>();

function regexOf(template: Template): LinearRegex | undefined {
  if (template.regexp === "") return undefined;
  const regex = compiled.get(template) ?? new LinearRegex(template.regexp);
  compiled.set(template, regex);
  return regex;
}

function render(spec: Spec, names: Names): Spec {
  const text = (template: string) => renderText(template, names);
  const texts = (templates: readonly string[]) => templates.map(text);
  const map = (templates: Readonly<Record<string, string>>) =>
    Object.fromEntries(Object.entries(templates).map(([key, value]) => [key, text(value)]));
  const tagsOf = (tags: readonly string[]) =>
    texts(tags).filter((tag) => tag !== "" || !spec.template?.removeEmptyTags);
  return {
    ...spec,
    service: text(spec.service),
    tags: tagsOf(spec.tags),
    nodeMeta: map(spec.nodeMeta),
    serviceMeta: map(spec.serviceMeta),
    ignoreCheckIds: texts(spec.ignoreCheckIds),
    near: text(spec.near),
    failoverDatacenters: texts(spec.failoverDatacenters),
    failoverTargets: spec.failoverTargets.map(({ peer, datacenter, service, tags }) => ({
      peer: text(peer),
      datacenter: text(datacenter),
      ...(service !== undefined && { service: text(service) }),
      ...(tags && { tags: tagsOf(tags) }),
    })),
  };
}

function renderText(template: string, names: Names): string {
  return template.replace(/\$\$\{|\$\{([^}]*)\}?/g, (match, inner: string | undefined) => {
    if (inner === undefined) return "${";
    if (!match.endsWith("}")) throw invalid(template, "an interpolation is not closed");
    return evaluate(inner.trim(), names, template);
  });
}

function evaluate(expression: string, { full, prefix, groups }: Names, template: string): string {
  switch (expression) {
    case "name.full":
      return full;
    case "name.prefix":
      return prefix;
    case "name.suffix":
      return full.slice(prefix.length);
    case "agent.segment":
      return "";
    default: {
      const group = /^match\(\s*(\d{1,4})\s*\)$/.exec(expression);
      if (!group) throw invalid(template, `${JSON.stringify(expression)} is not known`);
      return groups[Number(group[1])] ?? "";
    }
  }
}

function invalid(template: string, why: string): FabricError {
  return new FabricError("REGISTRY_INVALID", `${JSON.stringify(template.slice(0, 200))}: ${why}`);
}
