/**
 * CreateNetwork chooses the fabric network of a Docker network, in this order:
 * - the one in `heddle.network` (`-o` or `--ipam-opt`)
 * - the one whose pools are Docker's subnets
 * - a new one, named after the Docker network's id
 *
 * If there is no network of that name, it is created with Docker's subnets as its pools.
 */
import {
  type Cidr,
  cidrFromIp,
  hostCidr,
  type Ip,
  parseCidr,
  parseIpWithPrefix,
} from "../../../base/addr/index.ts";
import type { Clock } from "../../../base/clock/index.ts";
import { FabricError, isFabricError } from "../../../base/errors/index.ts";
import { shellLine, someOf } from "../../../base/text/index.ts";
import { isLeftOver, markOf } from "../../../plugins/index.ts";
import { isSwarmId } from "../engine/network.ts";
import {
  allowsMasquerade,
  type BridgeOptions,
  bridgeOptionsIn,
  unfollowedOptions,
} from "./bridge-options.ts";
import type { DockerAddresses, FabricPlan, PlannedNetwork, PlannedSpec } from "./fabric-plan.ts";
import type { DockerJournal } from "./journal.ts";
import type { IpamData, NetworkMessage } from "./messages.ts";
import { isMadeName, type NetworkOptions, networkOptions } from "./network-options.ts";
import { addressSpace } from "./pool-driver.ts";
import type { DockerPool } from "./records.ts";
import { subnetProblem, subnetWords } from "./subnets.ts";

interface Parts {
  readonly journal: DockerJournal;
  readonly plan: FabricPlan;
  readonly addresses: Pick<DockerAddresses, "assertCanAllocate">;
  readonly clock: Clock;
  readonly bridgeDefaults: () => BridgeOptions;
}

const madePrefix = "docker-";

/** Idempotent. */
export async function makeNetwork(parts: Parts, message: NetworkMessage<"CreateNetwork">): Promise<void> {
  const { journal, plan, addresses, clock } = parts;
  const { NetworkID: id } = message;
  const options = networkOptions(message.Options);
  // Swarm repeats this call for a network that it has stored, whenever the node gets a first task in it.
  if (options.unknown.length > 0 && !isSwarmId(id) && !journal.networks.get(id))
    throw new FabricError(
      "DOCKER_OPTION_INVALID",
      `create the Docker network: Heddle cannot follow ${someOf(options.unknown)}; create the network without that`,
    );
  const pools = [...message.IPv4Data, ...message.IPv6Data].map((data) => poolOf(journal, id, data));
  if (pools.length === 0) throw invalid(id, "it has no subnet; create it with --ipam-driver heddle");
  const name = nameOf(id, options, pools);
  const existing = plan.network(name);
  if (!existing && options.mustExist)
    throw invalid(id, `the fabric has no network "${name}"; see \`heddle network ls\``);
  if (isLeftOver(options.mark, existing))
    throw new FabricError(
      "ENDPOINT_TENANT_CONFLICT",
      `attach a container: the Swarm's network was made for an earlier network "${name}", which had another owner`,
      { fix: "remove its services with `docker service rm`" },
    );
  const bridgeOptions = bridgeOptionsIn({ ...parts.bridgeDefaults(), ...options.bridgeOptions });
  const spec = specOf(name, { ...options, bridgeOptions }, pools);
  const [refused] = unfollowedOptions(bridgeOptions, existing ?? spec);
  if (refused) {
    const source = refused.key in options.bridgeOptions ? "" : " of the engine's default-network-opts";
    throw new FabricError(
      "DOCKER_OPTION_INVALID",
      `create the Docker network: Heddle cannot follow ${refused.option}${source}; create the network ${refused.cure}`,
    );
  }
  if (existing) requireSuits(id, existing, options, pools);
  else await create(plan, spec);
  // A block of this node keeps the network when the Docker network for which it was created is removed.
  if (existing && isMadeName(name)) await addresses.assertCanAllocate(name);
  const reserved = existing ? auxiliary(message) : [];
  const network = existing ?? plan.network(name);
  await journal.networks.put({
    id,
    network: name,
    ...(network && { mark: markOf(network) }),
    internal: (existing ?? options).policy === "internal",
    ...(options.mtu !== undefined && { mtu: options.mtu }),
    bridgeOptions,
    reserved,
    createdAtMs: clock.wallMs(),
  });
  for (const pool of pools) {
    const mayHaveFixed = !pool.range && (options.mayHaveFixed ?? pool.mayHaveFixed ?? false);
    await journal.pools.put({ ...pool, network: name, takenBy: id, mayHaveFixed });
  }
  // After a crash, a Swarm's network is created again under its ID, without a deletion.
  for (const { id: former, takenBy } of journal.pools.list())
    if (takenBy === id && !pools.some((pool) => pool.id === former)) await journal.pools.delete(former);
  await journal.retired.delete(name);
}

/** Docker cannot send an ACL token, so a refusal names the command with which an operator creates the same network. */
async function create(plan: FabricPlan, spec: PlannedSpec): Promise<void> {
  try {
    await plan.create(spec);
  } catch (cause) {
    if (!isFabricError(cause, "REGISTRY_PERMISSION_DENIED")) throw cause;
    const subnets = subnetWords(spec.pools.map(({ cidr }) => parseCidr(cidr))).join(" ");
    throw new FabricError(
      cause.code,
      `create network "${spec.name}": ACLs are on, and Docker cannot send a token; run \`${creationLine(spec)}\` on a server's host, then repeat this command with ${subnets}; with --docker, that first command is enough for all hosts`,
      { cause },
    );
  }
}

function creationLine({ name, pools, backend, mtu, masquerade, policy, labels = {} }: PlannedSpec): string {
  // The driver deletes a network with a generated name together with its Docker network, which ACLs refuse too.
  const lasting = isMadeName(name) ? name.replace(madePrefix, "net-") : name;
  const words = ["heddle", "network", "create", lasting, "--pool", ...pools.map(({ cidr }) => cidr)];
  if (backend) words.push("--backend", backend);
  if (mtu !== undefined) words.push("--mtu", `${mtu}`);
  if (masquerade === false) words.push("--no-masquerade");
  if (policy) words.push("--policy", policy);
  for (const [key, value] of Object.entries(labels)) words.push("--label", `${key}=${value}`);
  return shellLine([words]);
}

/** Finds the pool by its block, because Docker sends nothing else. */
function poolOf(journal: DockerJournal, id: string, data: IpamData): DockerPool {
  const { ip, prefix } = parseIpWithPrefix(data.Pool);
  const cidr = cidrFromIp(ip, prefix);
  const found =
    data.AddressSpace === addressSpace
      ? journal.pools
          .list()
          .filter((pool) => pool.cidr === cidr && (pool.takenBy === undefined || pool.takenBy === id))
          .toSorted((a, b) => b.createdAtMs - a.createdAtMs)[0]
      : undefined;
  if (found) return found;
  // Swarm refuses the IPAM driver, which is a legacy plugin.
  const fix = isSwarmId(id)
    ? "use `heddle network create NAME --swarm`, and an external network in stacks"
    : "add --ipam-driver heddle";
  throw invalid(
    id,
    `its subnet ${cidr} comes from another IPAM driver, so addresses could be assigned twice; ${fix}`,
  );
}

function nameOf(id: string, options: NetworkOptions, pools: readonly DockerPool[]): string {
  const named = new Set(
    [options.network, ...pools.flatMap(({ wanted, network }) => [wanted, network])].filter(
      (name) => name !== undefined,
    ),
  );
  const [name = `${madePrefix}${id.slice(0, 12)}`, other] = named;
  if (other !== undefined)
    throw invalid(id, `its options and subnets name two networks, "${name}" and "${other}"`);
  return name;
}

function requireSuits(
  id: string,
  network: PlannedNetwork,
  options: NetworkOptions,
  pools: readonly DockerPool[],
): void {
  for (const { cidr } of pools) {
    const problem = subnetProblem(network, cidr);
    if (problem !== undefined) throw invalid(id, problem);
  }
  for (const key of ["backend", "masquerade", "policy"] as const) {
    const requested = options[key];
    if (requested !== undefined && requested !== network[key])
      throw invalid(
        id,
        `network "${network.name}" exists with ${key} ${network[key]}, not ${requested}; omit the option, or use another network name`,
      );
  }
  for (const [key, value] of Object.entries(options.labels ?? {})) {
    if (network.labels?.[key] !== value)
      throw invalid(
        id,
        `network "${network.name}" exists without label ${key}=${value}; set it with \`heddle network update\``,
      );
  }
}

function specOf(name: string, options: NetworkOptions, pools: readonly DockerPool[]) {
  const { backend, mtu, masquerade, policy, labels } = options;
  return {
    name,
    pools: pools.map(({ cidr, gateway, reserved }) => ({
      cidr,
      ...(gateway !== undefined && { gateway }),
      ...(reserved.length > 0 && { exclude: reserved.map(hostCidr) }),
    })),
    ...(backend && { backend }),
    ...(mtu !== undefined && { mtu }),
    masquerade: masquerade ?? (policy !== "internal" && allowsMasquerade(options.bridgeOptions)),
    ...(policy && { policy }),
    ...(labels && { labels }),
  };
}

function auxiliary({ IPv4Data, IPv6Data }: NetworkMessage<"CreateNetwork">): readonly Ip[] {
  return [...IPv4Data, ...IPv6Data].flatMap(({ AuxAddresses }) =>
    Object.values(AuxAddresses).map((text) => parseIpWithPrefix(text as Cidr).ip),
  );
}

function invalid(id: string, why: string): FabricError {
  return new FabricError("DOCKER_NETWORK_INVALID", `create the Docker network ${id.slice(0, 12)}: ${why}`, {
    details: { network: id },
  });
}
