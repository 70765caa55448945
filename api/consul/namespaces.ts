/**
 * Refuses the namespaces and admin partitions of Consul Enterprise, wherever a request names one. Heddle has a single catalog
 * and key space, so ignoring them would merge what the client means to keep apart.
 *
 * The process that receives a request applies this before any route, and replaces the namespace of `--consul-namespace`
 * with `default`. Routes and servers therefore never see another name.
 *
 * Cost: a body is parsed here only if its text contains one of the words.
 */
import { FabricError } from "../../base/errors/index.ts";
import { decodeText } from "../../base/files/index.ts";
import { shownName } from "../../base/text/index.ts";
import { type ApiRequest, changed, pathOf } from "../http/request.ts";
import { isEmpty } from "./body/field-rules.ts";

type Kind = "namespace" | "partition";

/** The other routes take no JSON, or take it as a value. */
const hasFields = /^\/v1\/(?:acl|agent|catalog|coordinate|operator|query|session|txn)\b/;
/** Objects whose keys the client chooses, so `namespace` is an ordinary key there. */
const freeMap = /^(?:(?:node|service)?meta|(?:service)?taggedaddresses|header|config|arguments)$/;

/** @param alias the namespace that counts as `default` @throws API_UNSUPPORTED */
export function inDefaultNamespace(request: ApiRequest, alias: string | undefined): ApiRequest {
  for (const kind of ["namespace", "partition"] as const) {
    const header = request.headers[kind === "namespace" ? "x-consul-namespace" : "x-consul-partition"];
    if (header === undefined) continue;
    for (const value of [header].flat()) assertDefault(`header: "X-Consul-${kind}"`, kind, value, alias);
  }
  const target = withoutParameters(request.target, alias);
  const body =
    request.body.length > 0 && hasFields.test(target) ? plainBody(request.body, alias) : request.body;
  return target === request.target && body === request.body ? request : changed(request, { target, body });
}

/**
 * Checks the fields at every level of parsed JSON, and changes `alias` to `default` in place. Returns true if it has changed
 * a field. @throws API_UNSUPPORTED
 */
export function resetNamespaces(json: unknown, alias: string | undefined): boolean {
  let hasChanged = false;
  const waiting = [json];
  while (waiting.length > 0) {
    const object = waiting.pop();
    if (typeof object !== "object" || object === null) continue;
    for (const [field, value] of Object.entries(object)) {
      const name = field.toLowerCase().replaceAll("_", "");
      if (name === "namespace" || name === "partition") {
        assertDefault(`field: ${JSON.stringify(field)}`, name, value ?? "", alias, field);
        if (value && value !== "default") hasChanged = Reflect.set(object, field, "default");
      } else if (name === "namespacerules" && !isEmpty(value))
        throw new FabricError(
          "API_UNSUPPORTED",
          `Invalid field: "${field}" - Heddle has no namespaces; omit it`,
        );
      else if (!freeMap.test(name)) waiting.push(value);
    }
  }
  return hasChanged;
}

function withoutParameters(target: string, alias: string | undefined): string {
  if (!/[?&](?:ns|partition)=/.test(target)) return target;
  const path = pathOf(target);
  // The other parameters keep their text, because encoding them again could change their bytes.
  const kept = target
    .slice(path.length + 1)
    .split("&")
    .filter((text) => {
      const [[name, value] = []] = new URLSearchParams(text);
      if (name !== "ns" && name !== "partition") return true;
      assertDefault(`query parameter: "${name}"`, name === "ns" ? "namespace" : name, value, alias);
      return false;
    });
  return kept.length > 0 ? `${path}?${kept.join("&")}` : path;
}

function plainBody(body: Uint8Array, alias: string | undefined): Uint8Array {
  let json: unknown;
  try {
    const text = decodeText(body);
    if (!/name_?space|partition/i.test(text)) return body;
    json = JSON.parse(text);
  } catch {
    // The route reports an unreadable body.
    return body;
  }
  return resetNamespaces(json, alias) ? Buffer.from(JSON.stringify(json)) : body;
}

/** Consul compares these names without regard to case. */
function assertDefault(
  place: string,
  kind: Kind,
  value: unknown,
  alias: string | undefined,
  field?: string,
): void {
  const accepted = ["", "default", ...(kind === "namespace" && alias ? [alias.toLowerCase()] : [])];
  if (typeof value === "string" && accepted.includes(value.toLowerCase())) return;
  const name = typeof value === "string" ? shownName(value.slice(0, 64)) : "one";
  const variable = field ? "" : ` or unset CONSUL_${kind.toUpperCase()}`;
  const option =
    kind === "namespace" ? ", or make it the default with Heddle's option --consul-namespace" : "";
  throw new FabricError(
    "API_UNSUPPORTED",
    `Invalid ${place} - Heddle has no ${kind}s, but the request names ${name}; omit it${variable}${option}`,
    { details: field ? { field } : {} },
  );
}
