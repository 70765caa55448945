/**
 * Decides which Services appear in the catalog, and with which name, tags and metadata. Pure. Agents register the
 * entries, and the elected server reports the notices as Events, so both must get the same result.
 *
 * Always holds: two namespaces share a name only if both ask for it; an invalid annotation is ignored and reported; no
 * annotation yields a name or metadata key that Heddle trusts.
 */
import { printable } from "../../../base/files/index.ts";
import { type TenantNames, tenantOfName } from "../../../base/tenancy/index.ts";
import { defaultAgentLimits, serverService } from "../../../registry/index.ts";
import {
  annotationPrefix,
  type KubernetesService,
  oldestFirst,
  syncLabel,
} from "../client/objects/service.ts";

/** With ACLs, this label on a namespace lets its Services choose any name. */
export const anyNameLabel = "heddle.io/any-service-name";

export const annotationLimits = {
  /** Annotation `heddle.io/service-tags`; a longer one is ignored and reported. */
  tagsBytesMax: 4096,
  /** Annotations `heddle.io/service-meta-KEY` per Service; further ones are ignored and reported. */
  metaAnnotationsMax: 32,
} as const;

export interface CatalogEntry {
  readonly service: KubernetesService;
  readonly name: string;
  readonly tags: readonly string[];
  readonly meta: Readonly<Record<string, string>>;
  /** Name of the default port. */
  readonly port: string;
}

/** A message for the owner of a Service, in the terms of Kubernetes' Events. */
export interface Notice {
  readonly service: KubernetesService;
  readonly type: "Normal" | "Warning";
  readonly reason: string;
  readonly message: string;
  readonly fix?: string | undefined;
}

export interface CatalogPlan {
  readonly entries: readonly CatalogEntry[];
  readonly notices: readonly Notice[];
}

const prefix = `${annotationPrefix}service-`;
const keys = { name: `${prefix}name`, tags: `${prefix}tags`, port: `${prefix}port`, meta: `${prefix}meta-` };
const dnsLabel = /^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/;
const reservedMeta = /^(heddle-|consul-|kubernetes-|external-source$)/i;
/** These settings only affect how clients find the service itself. */
const openMeta = /^heddle-(subset|panic-threshold|flap-damping|failover|prefer|virtual(-sticky|-ports)?)$/;

type Holders = ReadonlyMap<string, KubernetesService>;
type Ignore = (annotation: string, why: string) => void;

/** @param mayChooseAnyName false for a namespace whose names must end in `-NAMESPACE` */
export function planCatalog(
  services: Iterable<KubernetesService>,
  mayChooseAnyName: (namespace: string) => boolean,
  tenants: TenantNames = new Set(),
): CatalogPlan {
  const entries: CatalogEntry[] = [];
  const notices: Notice[] = [];
  const labelled = oldestFirst(services).filter(({ sync }) => sync !== "false");
  // `a-b` in the namespace `c` and `a` in `b-c` have the same default name. The older Service keeps it.
  const holders = new Map(labelled.toReversed().map((service) => [defaultName(service), service]));
  for (const service of labelled) {
    const warn = (reason: string, message: string) =>
      notices.push({ service, type: "Warning", reason, message });
    const ignore: Ignore = (annotation, why) => warn("InvalidAnnotation", `${annotation} is ignored: ${why}`);
    const name = chosenName(service, holders, mayChooseAnyName, ignore) ?? defaultName(service);
    const refusal = whyNotSynced(service, name, holders, tenants);
    if (refusal) warn("NotSynced", `not in Heddle's catalog: ${refusal}`);
    else entries.push({ service, name, ...readAnnotations(service, ignore) });
  }
  for (const sharing of Map.groupBy(entries, ({ name }) => name).values())
    for (const entry of sharing) notices.push(syncedNotice(entry, sharing));
  return { entries, notices };
}

/** Returns the names through which a Service can affect the plan of another. */
export function possibleNames(service: KubernetesService | undefined): readonly string[] {
  return service ? [defaultName(service), requestedName(service) ?? []].flat() : [];
}

function requestedName({ annotations }: KubernetesService): string | undefined {
  return annotations[keys.name]?.trim().toLowerCase();
}

function defaultName({ name, namespace }: KubernetesService): string {
  return `${name}-${namespace}`;
}

function chosenName(
  service: KubernetesService,
  holders: Holders,
  mayChooseAnyName: (namespace: string) => boolean,
  ignore: Ignore,
): string | undefined {
  const { namespace } = service;
  const name = requestedName(service);
  if (name === undefined) return undefined;
  const holder = holders.get(name);
  if (!dnsLabel.test(name))
    ignore(keys.name, `${quoted(name)} is no DNS label; use 1 to 63 letters, digits and "-"`);
  else if (name === serverService)
    ignore(keys.name, `Heddle's servers have the name ${name}; choose another`);
  else if (holder && holder.namespace !== namespace)
    ignore(keys.name, `${name} is the name of ${holder.key}; choose another`);
  else if (!name.endsWith(`-${namespace}`) && !mayChooseAnyName(namespace))
    ignore(
      keys.name,
      `ACLs are on; end the name in -${namespace}, or label the namespace ${anyNameLabel}=true`,
    );
  else return name;
  return undefined;
}

function whyNotSynced(
  service: KubernetesService,
  name: string,
  holders: Holders,
  tenants: TenantNames,
): string | undefined {
  if (service.sync !== "true") return `the label ${syncLabel} is ${quoted(service.sync)}; set it to "true"`;
  if (service.type === "ExternalName")
    return "the type ExternalName has no endpoints; register an external service in Heddle";
  if (!dnsLabel.test(name)) return `the name ${name} is longer than 63 characters; set ${keys.name}`;
  if (tenantOfName(name, tenants)) return `the name ${name} has the prefix of a tenant; set ${keys.name}`;
  const holder = holders.get(name) ?? service;
  return holder.namespace === service.namespace
    ? undefined
    : `${holder.key} has the name ${name}; set ${keys.name}`;
}

function readAnnotations({ annotations, portNames }: KubernetesService, ignore: Ignore) {
  const meta = new Map<string, string>();
  let tags: readonly string[] = [];
  let port = portNames[0] ?? "";
  for (const [annotation, text] of Object.entries(annotations)) {
    const value = text.trim();
    let why: string | undefined;
    if (annotation === keys.tags) {
      const listed = splitTags(value);
      why = whyNotTags(value, listed);
      if (!why) tags = listed;
    } else if (annotation === keys.port) {
      if (portNames.includes(value)) port = value;
      else why = `the Service has no port with the name ${quoted(value)}`;
    } else if (annotation.startsWith(keys.meta)) {
      const key = annotation.slice(keys.meta.length);
      why = whyNotMeta(key, value, meta.size);
      if (!why) meta.set(key, value);
    } else if (annotation.startsWith(prefix) && annotation !== keys.name)
      why = `it is unknown; use ${keys.name}, -tags, -port or -meta-KEY`;
    if (why) ignore(annotation, why);
  }
  return { tags, port, meta: Object.fromEntries(meta) };
}

/** Splits at commas; `\,` is a literal comma. */
function splitTags(text: string): readonly string[] {
  return text.split(/(?<!\\),/).flatMap((tag) => tag.replaceAll("\\,", ",").trim() || []);
}

function whyNotTags(text: string, tags: readonly string[]): string | undefined {
  const { tagsMax, tagBytesMax } = defaultAgentLimits;
  const { tagsBytesMax } = annotationLimits;
  if (Buffer.byteLength(text) > tagsBytesMax) return `it is longer than ${tagsBytesMax} bytes; shorten it`;
  // One tag is the cluster's name.
  if (tags.length >= tagsMax) return `it has more than ${tagsMax - 1} tags; remove some`;
  return tags.map((tag) => whyNotText(tag, tagBytesMax)).find((why) => why !== undefined);
}

function whyNotMeta(key: string, value: string, accepted: number): string | undefined {
  const { metaAnnotationsMax } = annotationLimits;
  if (!/^[a-z0-9][\w-]*$/i.test(key)) return 'a metadata key has only letters, digits, "-" and "_"';
  if (reservedMeta.test(key) && !openMeta.test(key)) return `the key ${key} is reserved; choose another`;
  if (accepted >= metaAnnotationsMax) return `at most ${metaAnnotationsMax} metadata keys are accepted`;
  return whyNotText(value, defaultAgentLimits.metaValueBytesMax);
}

/** A line break would add a line to every configuration file that is rendered from the catalog. */
function whyNotText(text: string, bytesMax: number): string | undefined {
  if (Buffer.byteLength(text) > bytesMax)
    return `${quoted(text)} is longer than ${bytesMax} bytes; shorten it`;
  const isPlain = text.isWellFormed() && printable(text) === text;
  return isPlain ? undefined : `${quoted(text)} has a line break or control character; remove it`;
}

function syncedNotice({ service, name }: CatalogEntry, sharing: readonly CatalogEntry[]): Notice {
  const other = sharing.find((entry) => entry.service.namespace !== service.namespace);
  const shared = other ? `, together with ${other.service.key}` : "";
  const manual = service.hasSelector ? "" : "; it has no selector, so only endpoints with a nodeName count";
  const message = `in Heddle's catalog as ${name}${shared}${manual}`;
  return { service, type: "Normal", reason: "Synced", message };
}

/** Returns the start of a user's text, safe to print. */
export function quoted(text: string): string {
  return `"${printable(text.slice(0, 64).toWellFormed())}${text.length > 64 ? "…" : ""}"`;
}
