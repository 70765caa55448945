/**
 * Closes what a fabric of the previous release grants without a token.
 *
 * Always holds: DNS resolves the same names before, during and after the migration. It gets its own rights before the anonymous
 * token loses them, and only if that token had them.
 */
import type { ServerAcl } from "../../../api/index.ts";
import { shellWord } from "../../../base/text/index.ts";
import type { Migration, NodeReports } from "../../../daemon/server/index.ts";
import {
  type AclWriter,
  anonymousTokenId,
  dnsTemplate,
  type Grants,
  type RegistryReads,
} from "../../../registry/index.ts";
import type { Store } from "../../../store/index.ts";
import {
  openBorrowersShare,
  openReadersShape,
  openReadersShare,
  openServicesShape,
  openServicesShare,
} from "../shares.ts";
import { decideDnsRights } from "./new-fabric.ts";
import type { SeenClients } from "./seen-clients.ts";

interface Fabric {
  readonly store: Store;
  readonly registry: RegistryReads;
  readonly acl: ServerAcl | undefined;
  /** Also works while ACLs are off. */
  readonly writer: AclWriter;
  readonly seen: SeenClients;
  readonly reports: Pick<NodeReports, "share">;
  /** The rights of such a fabric's anonymous token are the operator's choice. */
  isFromConsul(): Promise<boolean>;
}

const isFromInit = ({ template, datacenters }: Grants["templates"][number]) =>
  template === dnsTemplate && datacenters.length === 0;

const clients = (all: readonly string[]) =>
  all.length === 0 ? "No such client was seen." : `These clients were seen: ${all.join(", ")}.`;

export function closeOpenAccess({
  store,
  registry,
  acl,
  writer,
  seen,
  reports,
  isFromConsul,
}: Fabric): Migration {
  /** Returns the anonymous token, if it has the rights that `heddle init` gave it. */
  const opened = async () => {
    await registry.barrier();
    const token = registry.acl.tokens.get(anonymousTokenId);
    return token?.templates.some(isFromInit) && !(await isFromConsul()) ? token : undefined;
  };
  const readers = async () => {
    const ofServers = await seen.list("reads");
    const ofAgents = registry
      .nodes()
      .flatMap(({ name }) =>
        (reports.share(name, openReadersShare, openReadersShape)?.value ?? []).map(
          (client) => `${client} on node ${name}`,
        ),
      );
    return [
      ...ofServers,
      ...ofAgents.filter((each) => !ofServers.some((known) => known.startsWith(`${each} `))),
    ];
  };
  return {
    async plan() {
      if (!acl)
        return [
          `Let only root's local sockets change the network and save or restore snapshots; the HTTP port keeps serving keys and services. ${clients(await seen.list("changes"))} To keep such a client, first run it as root with \`CONSUL_HTTP_ADDR=unix:///run/heddle/api.sock\`.`,
        ];
      const token = await opened();
      if (!token || acl.defaultPolicy === "allow") return [];
      const roles = token.roles.flatMap((id) => registry.acl.roles.get(id) ?? []);
      if (roles.some(({ templates }) => templates.some(isFromInit))) return [];
      const names = [...roles.map(({ name }) => name), "everybody"];
      return [
        `Take ${dnsTemplate} from the anonymous token, so that reading services and nodes by HTTP needs a token; DNS keeps its rights. ${clients(await readers())} \`heddle acl token create --for\` prints a token for a client. To keep the catalog open, first run \`heddle acl role create --name everybody --templated-policy builtin/dns && heddle acl token update ${shellWord(anonymousTokenId)} --role ${names.map(shellWord).join(" ")}\`.`,
      ];
    },
    async apply() {
      const token = await opened();
      // A fabric that never had ACLs has not chosen any rights for DNS.
      const isUndecided = !acl && !registry.acl.isBootstrapped;
      await decideDnsRights(store, token || isUndecided ? "own" : "anonymous");
      if (token) {
        const { createIndex: _created, modifyIndex: _modified, ...record } = token;
        const templates = token.templates.filter((use) => !isFromInit(use));
        await writer.updateToken(token, { ...record, templates });
      }
      await seen.forget();
    },
  };
}

/** The agents apply these changes themselves, when their view has the new level. */
export function closeOpenServices(registry: RegistryReads, reports: Pick<NodeReports, "share">): Migration {
  const sentence = (cause: "variables" | "images" | "checks", describe: (containers: string) => string) => {
    const containers = registry.nodes().flatMap(({ name }) => {
      const names = reports.share(name, openServicesShare, openServicesShape)?.value[cause] ?? [];
      return names.length > 0 ? `${names.join(", ")} on ${name}` : [];
    });
    return containers.length > 0 ? [describe(containers.join("; "))] : [];
  };
  return {
    plan: async () => [
      ...registry.nodes().flatMap(({ name }) => {
        const seen = reports.share(name, openBorrowersShare, openReadersShape)?.value;
        return seen
          ? `Give the default token of node ${name} only to its clients on loopback. ${clients(seen)} To keep it for all, first add \`plain-http-agent-token: true\` to /etc/heddle/heddle.yaml there, and restart Heddle.`
          : [];
      }),
      ...sentence(
        "variables",
        (containers) =>
          `Ignore the SERVICE_ variables of these containers, which changes or removes their services: ${containers}. To keep them, first add \`registrator-variables: true\` to /etc/heddle/heddle.yaml on these nodes, and restart Heddle.`,
      ),
      ...sentence(
        "images",
        (containers) =>
          `Ignore the labels and variables that these containers have from their images, which changes or removes their services: ${containers}. To keep them, first recreate each with the label \`heddle.from-image=true\`.`,
      ),
      ...sentence(
        "checks",
        (containers) =>
          `Remove the services of these containers, which have a check that Heddle cannot run: ${containers}. To keep them, first recreate each without the setting that \`heddle status\` calls unknown.`,
      ),
    ],
    apply: async () => undefined,
  };
}
