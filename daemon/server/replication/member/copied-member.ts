/** Finds out for a command whether the member of a directory runs on another machine. */
import type { Clock } from "../../../../base/clock/index.ts";
import type { FabricError } from "../../../../base/errors/index.ts";
import { copyOf, runsElsewhere } from "./address-problems.ts";
import { EtcdProcess } from "./etcd-process.ts";
import { InspectedMember } from "./inspected-member.ts";
import { memberLimits } from "./limits.ts";
import { MemberDirectory } from "./member-directory.ts";

/** Returns the error with which a server refuses to start, if the member answers although no etcd runs here. */
export async function copyError(path: string, clock: Clock): Promise<FabricError | undefined> {
  const directory = new MemberDirectory(path);
  const record = directory.read();
  if (!record) return undefined;
  // The other members do not answer a copy at another public address.
  if (record.sighting?.original) return copyOf(record.name, record.sighting.original);
  const view = (await InspectedMember.open(path, clock))?.view;
  return view && runsElsewhere(view, record, new EtcdProcess(directory, clock, memberLimits));
}
