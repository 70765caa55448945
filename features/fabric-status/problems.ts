/** The status of the fabric. */

import type {
  Counted,
  EtcdPorts,
  Flags,
  Listed,
  Maybe,
  Named,
  ProblemDeclarations,
} from "../../base/problems/index.ts";
import { bothPorts, byKind, ending, nodesNamed, withoutStore } from "../../base/problems/index.ts";
import { count, shownName, someOf } from "../../base/text/index.ts";

type Certificate = Named<"subject"> & Counted<"leftMs">;

const readAll = "use a token that may read all services";

const replacementPage = "docs/guides/own-etcd.md#replace-a-server";

type LostMember = Named<"engine" | "self" | "address" | "state"> &
  Counted<"working" | "members"> &
  Maybe<"removal"> &
  Flags<"isRemoved">;

type Reports = readonly (Named<"node" | "address" | "reason"> & {
  readonly onlyFamily?: number | undefined;
})[];

export const problems = {
  /** A server could not read its store for the status, and knows no reason yet. */
  "store-unread": ({ observedBy }: Named<"observedBy">) => ({
    summary: `server ${observedBy} could not read its store in time, so it may not know of other problems`,
    fix: "run this command again; if the problem stays, check the disks and the load of the servers, and the network between them",
  }),
  /** The operator's own etcd or Consul has lost its quorum. */
  "store-no-quorum": (facts: Named<"engine"> & Listed<"leaderless" | "silent"> & Counted<"members">) => {
    const { engine, leaderless, silent, members } = facts;
    const others = silent.length > 0 ? `, and no response comes from ${someOf(silent)}` : "";
    return {
      summary: `${engine} has lost its quorum: there is no leader at ${someOf(leaderless)}${others}; ${withoutStore}`,
      fix: `start the members or repair the network between them, until ${Math.floor(members / 2) + 1} of ${members} work; if they are lost for good, see docs/operations/recovery.md`,
    };
  },
  /** A member of the operator's own etcd or Consul does not respond, has no leader, or was removed. */
  "store-member-lost": ({ engine, self, address, state, isRemoved, removal, ...left }: LostMember) => {
    const working = `${left.working} of ${count(left.members, "member")} left`;
    if (isRemoved)
      return {
        summary: `--store of server ${self} names ${address}, which is not a member of ${engine} and does not respond`,
        fix: `add a member at this address (${replacementPage}), or restart the servers with the current members in --store`,
      };
    if (state === "leaderless")
      return {
        summary: `${engine} member ${address} has no leader; ${working}`,
        fix: "repair the network between it and the other members",
      };
    const replace = removal
      ? `run \`${removal}\` on a server's host, and add a new member (${replacementPage})`
      : `replace it in ${engine}, and restart the servers with the current members in --store`;
    return {
      summary: `${engine} member ${address} does not respond to server ${self}; ${working}`,
      fix: `start it, or repair the network to it; if it is lost for good, ${replace}`,
    };
  },
  /** The operator's own etcd or Consul has only two members. */
  "store-pair": ({ engine }: Named<"engine">) => ({
    summary: `${engine} has only 2 members, so the loss of either one ends its quorum`,
    fix: `add a third member with \`etcdctl member add\` (${replacementPage})`,
  }),
  /** Two running servers do not reach each other's member of that etcd. */
  "servers-apart": ({ one, other, ports }: Named<"one" | "other"> & EtcdPorts) => ({
    summary: `servers ${one} and ${other} both run, but do not reach each other, so the loss of another server can stop all writes`,
    fix: `repair the network between the two, or open TCP ports ${bothPorts(ports)} in their firewalls`,
  }),
  /** A server runs, but nodes cannot connect to it. */
  "server-unreachable": ({ name, address, misses }: Named<"name" | "address"> & { misses: Reports }) => ({
    summary: `server ${name} at ${address} is not available for failover: ${cannotConnect(misses)}`,
    fix: "check that it runs, and let the nodes reach that port; `heddle doctor` checks its host's firewall",
  }),
  /** A node reaches only one of several running servers, so it depends on that one. */
  "node-one-server": ({ misses }: { misses: Reports }) => {
    const servers = [...Map.groupBy(misses, ({ address }) => address)].map(
      ([address, [first]]) => `${address} (${first?.reason})`,
    );
    const nodes = new Set(misses.map(({ node }) => node));
    return {
      summary: `${nodesOf(misses)} ${nodes.size === 1 ? "reaches" : "reach"} only one server, and not ${servers.sort().join(", ")}`,
      fix: unreachedFix(misses),
    };
  },
  /** The certificate of the fabric's authority, of a link or of a node ends soon. */
  "certificate-expiring": byKind({
    authority: ({ leftMs }: Certificate) => ({
      summary: `the fabric's certificate authority ${ending(leftMs)}`,
      fix: "run `heddle ca rotate` on a server's host",
    }),
    link: ({ subject, leftMs }: Certificate) => ({
      summary: `the certificate of the link to ${subject} ${ending(leftMs)}, and was not renewed`,
      fix: "repair the link, which then renews it; see `heddle link ls`",
    }),
    node: ({ subject, leftMs }: Certificate) => ({
      summary: `the certificate of node ${subject} ${ending(leftMs)}, and was not renewed`,
      fix: "check the node's clock and disk; its log names the cause of the failed renewal",
    }),
  }),
  /** A health check is critical, or has a warning. */
  "check-failing": {
    forOwner: {},
    words: byKind({
      one: (facts: Named<"node" | "id" | "status"> & Maybe<"service"> & Flags<"isSync">) => {
        const { node, id, service, status, isSync } = facts;
        const owner =
          service === undefined
            ? `node ${shownName(node)}`
            : `service ${shownName(service)} on ${shownName(node)}`;
        const effect = service === undefined ? "the node's services" : "this instance";
        return {
          summary:
            status === "critical"
              ? `check ${shownName(id)} of ${owner} is critical, so DNS leaves out ${effect}`
              : `check ${shownName(id)} of ${owner} has a warning`,
          fix: isSync
            ? "wait for the node to send its registrations; if this lasts, run `heddle status` there"
            : `repair the ${service === undefined ? "node" : "instance"} or its check, or begin maintenance; see \`heddle check ls\``,
        };
      },
      own: ({ service, node, status }: Named<"service" | "node" | "status">) => {
        const owner = service === "" ? `node ${shownName(node)}` : `service ${shownName(service)}`;
        const effect = service === "" ? "the services there" : "those instances";
        return {
          summary:
            status === "critical"
              ? `checks of ${owner} are critical, so DNS leaves out ${effect}`
              : `checks of ${owner} have a warning`,
          fix: `\`heddle check ls\` shows why${service === "" ? "; ask the operator unless the node is the tenant's" : ""}`,
        };
      },
    }),
  },
  /** Clients ask for a service or a container that is gone. */
  "name-lost": {
    forOwner: {},
    words: ({ name, network, nodes }: Named<"name"> & Maybe<"network"> & Listed<"nodes">) => {
      const lack =
        network === undefined
          ? `service ${name} has no instance any more`
          : `network ${network} has no container ${name} any more`;
      return {
        summary: `${lack}, and clients on ${nodesNamed(nodes)} ask for it`,
        fix: `start ${network === undefined ? "an instance" : "the container"}; if it is retired, stop or reconfigure those clients`,
      };
    },
  },
  /** Instances define a router, a service or a middleware of Traefik differently. */
  "router-conflict": {
    forOwner: {},
    words: byKind({
      own: ({ subject, setting }: Named<"subject" | "setting">) => ({
        summary: `Traefik drops ${subject}, because its ${setting} differs between containers`,
        fix: "give the containers the same labels, or use different names in them",
      }),
      all: (facts: Named<"subject" | "setting"> & { places: Named<"service" | "node">[] }) => ({
        summary: `Traefik drops ${facts.subject}, because its ${facts.setting} differs between ${facts.places.map(({ service, node }) => `${service} on ${node}`).join(" and ")}`,
        fix: "give the containers the same labels on all hosts, or use different names in the labels of different applications",
      }),
    }),
  },
  /** A service has instances in networks that cannot reach each other. */
  "service-split": {
    forOwner: {},
    words: (facts: Named<"service" | "spansNetworksKey"> & Listed<"networks">) => ({
      summary: `service ${shownName(facts.service)} has instances in networks that cannot reach each other (${someOf(facts.networks)}), and clients on nodes get all of them`,
      fix: `give each application its own service name, for example with the label heddle.service; if it is one application, set the metadata ${facts.spansNetworksKey}=true in each network`,
    }),
  },
  /** The token may not read the services or nodes that have a problem. */
  hidden: {
    forOwner: {},
    words: byKind({
      checks: ({ hidden }: Counted<"hidden">) => ({
        summary: `${count(hidden, "failing check is", "failing checks are")} hidden from this token`,
        fix: "use a token that may read their services and nodes",
      }),
      names: () => ({
        summary: "clients ask for a service without an instance, which is hidden from this token",
        fix: readAll,
      }),
      routers: () => ({
        summary: "Traefik drops a definition of a service that is hidden from this token",
        fix: readAll,
      }),
      split: () => ({
        summary:
          "a service that is hidden from this token has instances in networks that cannot reach each other",
        fix: readAll,
      }),
    }),
  },
} satisfies ProblemDeclarations;

export function cannotConnect(misses: Reports): string {
  return `${nodesOf(misses)} cannot connect (${misses[0]?.reason})`;
}

/** No firewall and no list of addresses helps a node that shares no address family with the server. */
export function unreachedFix(misses: Reports): string {
  const fixes = misses.map(({ onlyFamily }) =>
    onlyFamily
      ? `give each server an IPv${onlyFamily} address, set \`grpc: "[::]:8502"\` without \`advertise\` there, and restart it`
      : "open that TCP port, and set `public-address` on each server behind NAT; or list the servers in `server` on the node, and set `no-learn-servers: true`",
  );
  return [...new Set(fixes)].join("; ");
}

/** A node reports a server twice if it has a name of that server in `--server`, and has learned its address too. */
export function nodesOf(reports: Reports): string {
  return nodesNamed([...new Set(reports.map(({ node }) => node))]);
}
