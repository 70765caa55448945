/**
 * Reads the network policies of Kubernetes manifests, in YAML or JSON, as people, Helm and kubectl write them: several
 * documents, lists, and other objects between them. An error names the file and the line.
 */
import * as yaml from "yaml";
import { FabricError } from "../base/errors/index.ts";
import { checkBounded, parseYaml, type YamlRole } from "../base/files/index.ts";
import { isOwnAnnotation } from "./annotations.ts";
import { explainIssue, hiddenCause } from "./explain-mistake.ts";
import type { KubernetesPolicy } from "./kubernetes-form.ts";
import { type ManifestObject, manifestObjects, mayHoldPolicy, type Path } from "./manifest-objects.ts";
import { plainPolicy } from "./policy-of.ts";
import { sizeMistake } from "./policy-size.ts";
import { listedPolicyShape } from "./stored-policy.ts";
import { whyValueIsNeeded, withoutNulls } from "./written-values.ts";

export interface ManifestFile {
  readonly name: string;
  readonly text: string;
}

export interface ReadPolicies {
  /** In the order of the files. */
  readonly policies: readonly KubernetesPolicy[];
  /** At most one sentence, which counts the objects that are no policies. */
  readonly skipped: readonly string[];
}

/**
 * `network` is that of policies without a namespace. Only a file to `apply` needs a value in each field that limits a rule,
 * so that a file of an earlier release can still remove its policies. @throws POLICY_INVALID with `path` and the line
 */
export function readPolicies(files: readonly ManifestFile[], network?: string, use?: "apply"): ReadPolicies {
  const reader = new ManifestReader(network, use === "apply");
  for (const file of files) reader.read(file);
  const { policies, skipped } = reader;
  if (policies.length > 0) return { policies, skipped };
  const path = files.map(({ name }) => name).join(", ");
  const why = skipped[0] ?? "name another file";
  throw new FabricError("POLICY_INVALID", `read ${path}: there is no network policy of Kubernetes; ${why}`, {
    details: { path, line: 1 },
  });
}

class ManifestReader {
  readonly policies: KubernetesPolicy[] = [];
  readonly #network: string | undefined;
  readonly #needsValues: boolean;
  /** File and line, by network and name. */
  readonly #places = new Map<string, string>();
  readonly #otherKinds = new Map<string, number>();

  constructor(network: string | undefined, needsValues: boolean) {
    this.#network = network;
    this.#needsValues = needsValues;
  }

  get skipped(): readonly string[] {
    const others = [...this.#otherKinds].map(([kind, count]) => `${count} ${kind}`).join(", ");
    return others === "" ? [] : [`skipped other objects: ${others}`];
  }

  read(file: ManifestFile): void {
    const fail = (line: number, why: string) =>
      invalid(file, ...(hiddenCause(file.text, line) ?? [line, why]));
    // Charts often repeat a label in their other objects, and kubectl accepts that.
    const mayRepeatKeys = (tree: yaml.Document) => !mayHoldPolicy(tree.get("apiVersion"), tree.get("kind"));
    for (const document of parseYaml(yaml, asDocuments(file.text), { fail, mayRepeatKeys })) {
      const value = withoutNulls(document.value());
      if (value === null) continue;
      const { lineOf } = document;
      const objects = [...manifestObjects(value)];
      const written = document.value(rolesIn(objects));
      for (const object of objects) {
        if (object.role === "other") {
          this.#otherKinds.set(object.kind, (this.#otherKinds.get(object.kind) ?? 0) + 1);
        } else if (object.role === "foreign policy") {
          const fix = "rewrite it as Kubernetes' NetworkPolicy, or take it out";
          throw invalid(file, lineOf(object.path), `Heddle cannot enforce ${object.title}; ${fix}`);
        } else {
          const { data, issues: [issue] = [] } = checkBounded(listedPolicyShape, object.value);
          if (issue) {
            const [where, why] = explainIssue(issue);
            throw fail(lineOf([...object.path, ...where]), why);
          }
          const policy = object.path.reduce((parent, key) => Reflect.get(Object(parent), key), written);
          for (const path of this.#needsValues ? emptyFields(policy) : []) {
            const why = whyValueIsNeeded(path);
            if (why) throw fail(lineOf([...object.path, ...path]), why);
          }
          if (data) this.#add(plainPolicy(data, this.#network), file, lineOf(object.path));
        }
      }
    }
  }

  #add(policy: KubernetesPolicy, file: ManifestFile, line: number): void {
    const key = `${policy.metadata.namespace}/${policy.metadata.name}`;
    const earlier = this.#places.get(key);
    if (earlier !== undefined) throw invalid(file, line, `policy ${key} is also in ${earlier}; remove one`);
    const mistake = sizeMistake(policy);
    if (mistake) throw invalid(file, line, `policy ${key} ${mistake}`);
    this.#places.set(key, `${file.name}, line ${line}`);
    this.policies.push(policy);
  }
}

function* emptyFields(value: unknown, path: Path = []): Generator<Path> {
  if (value === null) yield path;
  else if (typeof value === "object")
    for (const [key, member] of Array.isArray(value) ? value.entries() : Object.entries(value))
      yield* emptyFields(member, [...path, key]);
}

/** The parts of a policy that Heddle reads must mean what they say. The rest of a manifest belongs to other programs. */
function rolesIn(objects: readonly ManifestObject[]): (path: Path) => YamlRole {
  const policies = new Set(objects.flatMap((object) => (object.role === "policy" ? object.path.join() : [])));
  return (path) => {
    let start = 0;
    while (path[start] === "items") start += 2;
    const [field, inner, key] = path.slice(start);
    const isForeign =
      field === "status" ||
      (field === "metadata" && (inner === "labels" || (key !== undefined && !isOwnAnnotation(String(key)))));
    return policies.has(path.slice(0, start).join()) && !isForeign ? "data" : "unchecked";
  };
}

/** kubectl and jq write several JSON objects without a separator. The lines keep their numbers. */
function asDocuments(text: string): string {
  return text.trimStart().startsWith("{") ? text.replace(/\}(\r?\n)\{/g, "}$1--- {") : text;
}

function invalid({ name: path }: ManifestFile, line: number, why: string): FabricError {
  return new FabricError("POLICY_INVALID", `read ${path}, line ${line}: ${why}`, { details: { path, line } });
}
