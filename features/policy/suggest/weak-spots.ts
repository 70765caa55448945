/** Finds where a suggestion admits all that was watched, but may not admit the same work when it is repeated. Pure. */
import type { Contact } from "./contacts.ts";
import { isUnnamed } from "./lookups.ts";
import { listed, type Workload } from "./workloads.ts";

export interface Subject {
  readonly workload: Workload;
  readonly contacts: readonly Contact[];
  /** The contacts whose peer is written as an address. */
  readonly byAddress: readonly Contact[];
}

/** Returns one gap per cause. */
export function weakSpots(subjects: readonly Subject[]): string[] {
  const names = ({ members }: Workload) => members.map(({ name }) => name);
  const contacts = subjects.flatMap((subject) => subject.contacts);
  const workloads = new Set([
    ...subjects.map(({ workload }) => workload),
    ...contacts.flatMap(({ peer }) => peer ?? []),
  ]);
  const passing = subjects
    .flatMap(({ byAddress }) => byAddress)
    .filter(({ peer, end }) => peer?.pod || (peer && !isRunning(peer, end.address)))
    .map(({ end }) => end.container ?? end.address);
  const forgetful = subjects.flatMap(({ workload, contacts }) =>
    contacts.some(isUnnamed) ? workload.members.filter(({ lookups }) => lookups?.lacksAddresses) : [],
  );
  const causes: readonly (readonly [readonly string[], (list: string) => string])[] = [
    [
      passing,
      (list) => `the next run of ${list} gets another address, and has no stable label; add one, such as app`,
    ],
    [
      [...workloads].filter(lacksJob).flatMap(names),
      (list) => `no label names the Nomad job of ${list}; watch a later run`,
    ],
    [
      forgetful.map(({ name }) => name),
      (list) => `${list} looked up more addresses than a node keeps; replace the rules by address with names`,
    ],
    [
      contacts.flatMap(({ direction, end }) =>
        direction === "egress" && end.hasMoreNames ? end.address : [],
      ),
      (list) => `more names led to ${list} than a node reports; replace them with a wildcard`,
    ],
  ];
  return causes.flatMap(([found, words]) => (found.length > 0 ? words(listed(found)) : []));
}

function isRunning({ members }: Workload, address: string): boolean {
  return members.some(({ hasEnded, addresses }) => !hasEnded && addresses.includes(address));
}

/** The selector of such a workload would match the group of that name in every job. */
function lacksJob({ identity }: Workload): boolean {
  const has = (key: string) => identity.includes(key);
  return has("NOMAD_GROUP_NAME") && !has("NOMAD_JOB_ID") && !has("heddle.io/nomad-job");
}
