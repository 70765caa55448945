/** Hops of a service address. The other hops follow the connection to one of its instances. */
import { failed, type HopKind, passed, probeHop } from "../hop.ts";

export const service: HopKind = {
  hop: "service",
  judge: ({ service: facts }) => {
    if (!facts) return undefined;
    const { name, address, port, ports, instances, balanced } = facts;
    if (name === undefined)
      return failed(`no service has the address ${address}`, "look it up with `heddle service ls`");
    if (ports.length === 0)
      return failed(
        `service ${name} has no healthy instance for ${address}`,
        `see \`heddle explain ${name}.service.consul\``,
      );
    const [first] = instances;
    if (!first)
      return failed(
        `service ${name} has no port ${port}`,
        `use port ${ports.join(" or ")}, or add it to the metadata heddle-virtual-ports`,
      );
    const stale = balanced.find((ip) => !instances.some((instance) => instance.ip === ip));
    if (balanced.length === 0 || stale !== undefined)
      return failed(
        `Linux sends port ${port} of ${address} to ${stale ?? "no instance"} instead of the healthy instances of ${name}`,
        "the agent restores its table; if this persists, see `heddle status` and `nft monitor`",
      );
    return passed(
      `port ${port} of ${address} leads to service ${name}; following ${first.ip} port ${first.port}, 1 of ${instances.length}`,
    );
  },
};

export const serviceAnswer: HopKind = {
  hop: probeHop,
  judge: ({ service: facts, live }) => {
    if (!facts || !live?.service) return undefined;
    const target = `TCP port ${facts.port} of the service address ${facts.address}`;
    return live.service.kind === "reply"
      ? passed(`${target} answers after ${live.service.tookMs.toFixed(1)} ms`)
      : failed(
          `${target} accepts no connection`,
          `Linux may have chosen another instance; trace each address of ${facts.name}.service.consul`,
        );
  },
};
