/** The operator's commands for links and exports. Input is validated before a token is used or the store is changed. */

import { FabricError } from "../../base/errors/index.ts";
import { parseRecord } from "../../store/index.ts";
import type { IssuedRecord } from "../trust/issued.ts";
import type { TokenSpec } from "../trust/join-tokens.ts";
import { generationsPrefix, issuedPrefix } from "../trust/keys.ts";
import { linkHolder } from "../trust/link-holder.ts";
import type { FederationContext } from "./federation-context.ts";
import type { Link } from "./importer/link.ts";
import { isExported } from "./is-exported.ts";
import type { AdmittedDatacenter, LinkStatus } from "./link-status.ts";

export interface LinkSpec {
  readonly name: string;
  readonly servers: readonly string[];
  readonly token: string;
}

/** Words with another meaning where a datacenter stands in a DNS name or in `heddle-failover`. */
const reserved = new Set("service node addr docker query connect virtual ingress ns nearest".split(" "));

/** Returns the name in lower case. @throws CONTROL_LINK_INVALID */
function parseDatacenterName(text: string): string {
  const name = text.toLowerCase();
  const action = `read datacenter name ${quoted(text)}`;
  if (reserved.has(name)) throw invalid(`${action}: the word is reserved; choose another name`);
  if (/^[a-z0-9][\w-]{0,62}$/.test(name)) return name;
  throw invalid(`${action}: the name is not a DNS label; use up to 63 letters, digits and hyphens`);
}

/** Returns the token for a link. A name has one key, so the token has one use. @throws CONTROL_LINK_INVALID */
export function linkTokenSpec(datacenter: string, spec: TokenSpec): TokenSpec {
  const { node, readmits, uses = 1 } = spec;
  if (node === undefined && !readmits && uses === 1)
    return { ...spec, node: linkHolder(parseDatacenterName(datacenter)) };
  throw invalid(
    "create a token for a datacenter: the token admits one link; omit --node, --readmit and --uses",
  );
}

/** Returns the name in lower case. @throws CONTROL_LINK_INVALID */
export function exportedName(text: string): string {
  if (/^(\*|[^*,\s\p{C}]{1,255})$/u.test(text)) return text.toLowerCase();
  throw invalid(`export ${quoted(text)}: the text is not a service name; give whole names, or * for all`);
}

export class LinkStore {
  readonly #context: FederationContext;
  readonly #links: () => Promise<readonly Link[]>;

  /** @param links returns the running links once they match the records */
  constructor(context: FederationContext, links: () => Promise<readonly Link[]>) {
    this.#context = context;
    this.#links = links;
  }

  async links(): Promise<readonly LinkStatus[]> {
    return (await this.#links()).map((link) => link.status());
  }

  /** Resolves after the first attempt to connect. @throws CONTROL_LINK_…, CONTROL_TOKEN_INVALID, CONTROL_LIMIT */
  async addLink({ name: text, servers, token }: LinkSpec): Promise<LinkStatus> {
    const { records, registry } = this.#context;
    const name = parseDatacenterName(text);
    const action = `add link "${name}"`;
    const exists = () =>
      new FabricError(
        "CONTROL_LINK_EXISTS",
        `${action}: the link exists; remove it first with \`heddle link rm\``,
      );
    if (name === registry.datacenter.toLowerCase())
      throw invalid(`${action}: this datacenter has the same name; give the link any other name`);
    const malformed = servers.find((server) => !isHostPort(server));
    if (malformed !== undefined)
      throw invalid(
        `${action}: server ${quoted(malformed)} is not HOST:PORT; write, for example, 192.0.2.10:8502`,
      );
    if (records.links.has(name)) throw exists();
    this.#assertWithin("linkServersMax", servers.length, action);
    this.#assertWithin("linksMax", records.links.size + 1, action);
    const { enrollLink } = await import("./importer/link-certificate.ts");
    const record = await enrollLink([...new Set(servers)], token);
    await records.update(records.links, name, (stored) => {
      if (stored) throw exists();
      return record;
    });
    const link = (await this.#links()).find((each) => each.name === name);
    if (!link) throw notFound(action, "link");
    await link.attempted;
    return link.status();
  }

  /** @throws CONTROL_LINK_NOT_FOUND */
  async removeLink(name: string): Promise<void> {
    const { records } = this.#context;
    await records.update(records.links, parseDatacenterName(name), (stored) => {
      if (!stored) throw notFound(`remove link "${name}"`, "link");
      return undefined;
    });
    await this.#links();
  }

  async admitted(): Promise<readonly AdmittedDatacenter[]> {
    const issued = await this.#byDatacenter<IssuedRecord>(issuedPrefix);
    const generations = await this.#byDatacenter<number>(generationsPrefix);
    return [...issued].map(([name, { generation, untilMs }]) => ({
      name,
      revoked: generation !== (generations.get(name) ?? 0),
      certificateUntilMs: untilMs,
    }));
  }

  /** Ends the access of another datacenter on all servers. @throws CONTROL_LINK_NOT_FOUND */
  async revoke(text: string): Promise<void> {
    const name = parseDatacenterName(text);
    if (!(await this.#byDatacenter(issuedPrefix)).has(name))
      throw notFound(`revoke datacenter "${name}"`, "link");
    await this.#context.issuer.revoke(linkHolder(name));
  }

  exports(): readonly { readonly service: string; readonly instances: number }[] {
    const { records, registry } = this.#context;
    const count = (names: Iterable<string>) =>
      [...names].reduce((sum, name) => sum + registry.service(name).length, 0);
    return records.exported.map((service) => ({
      service,
      instances: count(
        service === "*"
          ? registry
              .serviceNames()
              .keys()
              .filter((name) => isExported(name.toLowerCase(), new Set(["*"]), registry.tenancy))
          : [service],
      ),
    }));
  }

  /** Returns the exported names, with the latest writes of all servers. */
  async currentExports(): Promise<readonly string[]> {
    const { records } = this.#context;
    await records.update(records.exports, "", (stored) => stored);
    return records.exported;
  }

  /** The services need not exist yet. @throws CONTROL_LINK_INVALID, CONTROL_LIMIT */
  async addExports(services: readonly string[]): Promise<void> {
    const { records } = this.#context;
    const added = services.map(exportedName);
    await records.update(records.exports, "", (stored = []) => {
      const names = new Set([...stored, ...added]);
      this.#assertWithin("exportsMax", names.size, "export services");
      return [...names].sort();
    });
  }

  /** Removes all or none. @throws CONTROL_LINK_NOT_FOUND */
  async removeExports(services: readonly string[]): Promise<void> {
    const { records } = this.#context;
    const names = services.map((name) => name.toLowerCase());
    await records.update(records.exports, "", (stored = []) => {
      const missing = names.find((name) => !stored.includes(name));
      if (missing !== undefined) throw notFound(`remove export ${quoted(missing)}`, "export");
      return stored.filter((name) => !names.includes(name));
    });
  }

  async #byDatacenter<T>(table: string): Promise<ReadonlyMap<string, T>> {
    const prefix = table + linkHolder("");
    const { items } = await this.#context.store.range(prefix);
    return new Map(items.map((item) => [item.key.slice(prefix.length), parseRecord<T>(item)]));
  }

  #assertWithin(limit: "linksMax" | "linkServersMax" | "exportsMax", count: number, action: string): void {
    const max = this.#context.limits[limit];
    if (count <= max) return;
    throw new FabricError("CONTROL_LIMIT", `${action}: ${limit} allows ${max}; use fewer`, {
      details: { limit, max },
    });
  }
}

function isHostPort(text: string): boolean {
  const port = Number(/^(?!unix:)(?:\[[\da-f:.]+\]|[\w.-]{1,253}):(\d{1,5})$/i.exec(text)?.[1]);
  return port >= 1 && port <= 65_535;
}

function quoted(text: string): string {
  return JSON.stringify(text.slice(0, 80));
}

function invalid(message: string): FabricError {
  return new FabricError("CONTROL_LINK_INVALID", message);
}

function notFound(action: string, kind: "link" | "export"): FabricError {
  return new FabricError(
    "CONTROL_LINK_NOT_FOUND",
    `${action}: no such ${kind}; list them with \`heddle ${kind} ls\``,
  );
}
