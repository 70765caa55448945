/**
 * The base chains on the hooks after routing, and so the order in which a packet meets the rules of the other files.
 *
 * A base chain costs every packet as much as three rules, so each hook has only one. Packets of established flows meet
 * only the rules that can refuse them. Conntrack believes addresses, so that includes the checks of their source.
 * `npm run bench -- packets` shows the cost of a further rule.
 */
import { hostPrefix } from "../entry/ownership.ts";
import type { PoolGuard } from "../pool-guard.ts";
import { containerProbeRules, type ProbeInput, untrackedQueryRules } from "./container-probes.ts";
import { deniedChain, deniedChains } from "./denied.ts";
import { type FenceInput, fenceForwardRules, fenceOutputRules } from "./fence.ts";
import { invalidForwardRules, invalidOutputRules, isInvalid } from "./invalid-packets.ts";
import { isolationInputRules, isolationRules, outsideQueryRules } from "./isolation.ts";
import { type DockerInput, outsideClientRules } from "./outside-clients.ts";
import { type RevokedInput, revokedForwardRules } from "./revoked.ts";
import { redirectRules } from "./segment.ts";
import { separationInputRules, separationRules } from "./separation.ts";
import { sourceRules } from "./source-rules.ts";
import type { SourceInput } from "./source-scope.ts";
import {
  branch,
  chain,
  link,
  type NftObject,
  opensConnection,
  plainChain,
  plainSet,
  rule,
} from "./syntax.ts";
import { type FloorInput, flushGuardRules } from "./tenant-floor.ts";
import { machineForwardRules, machineInputRules, machineReachChains } from "./tenant-machines.ts";
import { type TransitInput, transitRules } from "./transit.ts";
import { guardedSets, unassignedRules } from "./unassigned.ts";
import { type SenderInput, vxlanSenderRules } from "./vxlan-senders.ts";
import { wireguardForwardRules, wireguardOutputRules } from "./wireguard.ts";

export type HookInput = SourceInput &
  ProbeInput &
  DockerInput &
  FenceInput &
  FloorInput &
  RevokedInput &
  SenderInput &
  TransitInput & { readonly poolGuards?: readonly PoolGuard[] };

const priorities = {
  /** Before the filters of the host, which might answer an invalid segment with a reset of their own. */
  forward: -150,
  /** After destination NAT, and before the filters of the host. */
  output: -10,
  /** After a service address without instances has refused its client, also one of an internal network. */
  input: 0,
} as const;

const fromContainer = link("iifname", "==", `${hostPrefix}*`);

/** Returns the rules of a chain that call the chain of denied.ts. */
type Denial = (inChain: string, ...matches: readonly NftObject[]) => readonly NftObject[];

export function hookChains(input: HookInput): NftObject[] {
  const denied = deniedChains(input);
  const denial = (name: string, ...matches: readonly NftObject[]) =>
    denied.length === 0 ? [] : [rule(name, fromContainer, ...matches, { jump: { target: deniedChain } })];
  return [
    ...denied,
    ...guardedSets(input.poolGuards ?? []),
    plainSet("outer_links", "ifname", input.outerLinks ?? []),
    ...machineReachChains(input),
    ...forwardChain(input, denial),
    ...inputChain(input, denial),
    ...outputChain(input),
  ];
}

function forwardChain(input: HookInput, denial: Denial): NftObject[] {
  const { poolGuards = [] } = input;
  const name = "forward";
  const opening = "opening";

  const sources = sourceRules("forward", input);
  const openingSources = sourceRules("opening", input);
  return [
    ...sources.chains,
    ...openingSources.chains,
    plainChain(opening),
    ...flushGuardRules(opening, input, true),
    ...containerProbeRules(opening, input),
    ...branch(opening, [], "sources_opening", openingSources.dispatch),
    ...branch(opening, [], "sources_forward", sources.dispatch),
    ...branch(opening, [isInvalid], "invalid_forward", invalidForwardRules),
    ...machineForwardRules(opening, input),
    ...transitRules(opening, input),
    ...outsideClientRules(opening, input),
    ...separationRules(opening, input),
    ...denial(opening),
    ...branch(opening, [], "isolation", (target) => isolationRules(target, input)),
    chain(name, "filter", name, priorities.forward),
    ...fenceForwardRules(name, input),
    ...revokedForwardRules(name, input),
    ...unassignedRules(name, poolGuards),
    ...wireguardForwardRules(name, input),
    rule(name, opensConnection, { goto: { target: opening } }),
    ...sources.dispatch(name),
  ];
}

function inputChain(input: HookInput, denial: Denial): NftObject[] {
  const name = "input";
  const opensFromContainer = [fromContainer, opensConnection];
  const sources = sourceRules("input", input);
  // As in `forward`, a source rule names the cause of a refusal before the isolation does.
  const isolation = (target: string) => {
    const rules = isolationInputRules(target, input);
    return rules.length === 0 ? [] : [...branch(target, [], "sources_input", sources.dispatch), ...rules];
  };
  return [
    ...sources.chains,
    ...untrackedQueryRules("sources_input_containers", input),
    chain(name, "filter", name, priorities.input),
    ...denial(name, opensConnection),
    ...branch(name, opensFromContainer, "isolation_input", isolation),
    ...vxlanSenderRules(name, input),
    ...machineInputRules(name, input),
    ...outsideQueryRules(name),
    ...separationInputRules(name, input),
    ...sources.dispatch(name),
  ];
}

function outputChain(input: HookInput): NftObject[] {
  const name = "output";
  return [
    chain(name, "filter", name, priorities.output),
    ...fenceOutputRules(name, input),
    ...unassignedRules(name, input.poolGuards ?? []),
    ...redirectRules(name, input.networks),
    ...wireguardOutputRules(name, input),
    ...branch(name, [isInvalid], "invalid_output", invalidOutputRules),
  ];
}
