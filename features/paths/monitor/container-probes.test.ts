/** The container probes of one node, on a host in memory. */
import { expect, test } from "vitest";
import { type Ip, parseCidr, parseIp } from "../../../base/addr/index.ts";
import { FabricError } from "../../../base/errors/index.ts";
import type { Sighting, SynSegment } from "../../../kernel/index.ts";
import { containerProbeMarks } from "../../../overlay/path/probe-marks.ts";
import { ContainerProbes } from "./container-probes.ts";
import { monitorLimits } from "./limits.ts";
import type { MonitoredPath } from "./monitored-paths.ts";

const { containerMissesMax, containerProbesMax } = monitorLimits;
const container = parseIp("10.0.0.5");
const blockOf = (node: number) => parseIp(`10.0.${node}.0`);

function pathTo(node: number): MonitoredPath {
  const ends = { network: "shop", source: blockOf(0), destinations: [blockOf(node)] };
  return { remote: { name: `n${node}` }, family: 4, backend: "vxlan", ends } as unknown as MonitoredPath;
}

class Rig {
  /** Returns the place at which the host logs a probe; undefined if the host drops it. */
  fate = (_source: Ip, destination: Ip): string | undefined =>
    destination.endsWith(".0") ? "left" : "delivered";
  followsInvitation = (_node: Ip) => true;
  hasRoutes = true;
  isIdle = false;
  paths = [pathTo(1)];
  readonly seen: Sighting[] = [];
  readonly sent: SynSegment[] = [];
  readonly #probes = new ContainerProbes({
    node: "n0",
    link: {
      enter: (packet) => this.#pass(packet),
      send: (packet) => void this.#pass(packet),
      sightings: () => this.seen.splice(0),
    },
    socket: { send: (segment) => this.#send(segment) },
  });

  /** Returns the lost probes. */
  run(intervals: number): string[] {
    for (let interval = 0; interval < intervals; interval++)
      this.#probes.tick(
        [{ network: "shop", ip: container }],
        this.paths,
        [parseCidr("10.0.0.0/24")],
        this.isIdle,
      );
    return this.#probes.lost.map(({ kind, cause }) => `${kind} ${cause}`).sort();
  }

  #pass({ source, destination }: Pick<Sighting, "source" | "destination">): boolean {
    const prefix = this.fate(source, destination);
    if (prefix) this.seen.push({ source, destination, prefix });
    return true;
  }

  #send(segment: SynSegment): void {
    if (!this.hasRoutes) throw new FabricError("KERNEL_REFUSED", "send", { details: { errnoName: "EPERM" } });
    this.sent.push(segment);
    const { source: destination, destination: source, bytes } = segment;
    if (bytes !== containerProbeMarks.invitationBytes || !this.followsInvitation(source)) return;
    this.seen.push({ source, destination, prefix: "arrived" });
    this.#pass({ source, destination });
  }
}

test("a probe counts as lost after four missed intervals, and no longer after one that passes", () => {
  const rig = new Rig();
  const { fate } = rig;
  expect(rig.run(10)).toEqual([]);
  rig.fate = () => undefined;
  expect(rig.run(containerMissesMax)).toEqual([]);
  expect(rig.run(1)).toEqual(
    ["answer", "inbound", "local", "outbound", "query"].map((kind) => `${kind} dropped`),
  );
  rig.fate = fate;
  expect(rig.run(2)).toEqual([]);
});

test.each([
  ["untracked", ["inbound untracked", "local untracked", "outbound untracked"]],
  ["left", ["inbound diverted", "local diverted"]],
])("probes that end as %s name that cause", (place, lost) => {
  const rig = new Rig();
  rig.fate = () => place;
  expect(rig.run(10)).toEqual(lost);
});

test("a path without a route, or a node that sends no probe, is not blamed on this host", () => {
  const rig = new Rig();
  rig.followsInvitation = () => false;
  expect(rig.run(20)).toEqual([]);
  rig.hasRoutes = false;
  rig.fate = (_source, destination) => (destination === blockOf(1) ? undefined : "delivered");
  expect(rig.run(20)).toEqual([]);
});

test("the invitations move on until a node follows them", () => {
  const rig = new Rig();
  const { fate } = rig;
  rig.paths = [1, 2, 3, 4].map(pathTo);
  rig.followsInvitation = (node) => node === blockOf(3);
  rig.fate = (source, destination) => (source === blockOf(3) ? undefined : fate(source, destination));
  expect(rig.run(20)).toEqual(["inbound dropped"]);
  expect(rig.sent).toHaveLength(20);
});

test("a loss of inbound probes is forgotten when the other node stops sending them", () => {
  const rig = new Rig();
  const { fate } = rig;
  rig.fate = (source, destination) => (source === blockOf(1) ? undefined : fate(source, destination));
  expect(rig.run(containerMissesMax + 1)).toEqual(["inbound dropped"]);
  rig.followsInvitation = () => false;
  expect(rig.run(5)).toEqual([]);
});

test("an idle node invites in every fourth interval, and in every interval after a miss", () => {
  const rig = new Rig();
  const { fate } = rig;
  rig.isIdle = true;
  rig.run(20);
  expect(rig.sent).toHaveLength(20 / monitorLimits.idleInvitationIntervals);
  rig.fate = (source, destination) => (source === blockOf(1) ? undefined : fate(source, destination));
  expect(rig.run(containerMissesMax + 1)).toEqual(["inbound dropped"]);
});

test("a node follows a bounded number of invitations, and only from addresses of its own blocks", () => {
  const rig = new Rig();
  rig.paths = [];
  const invitation = { source: parseIp("10.0.1.9"), prefix: "invited" };
  rig.seen.push({ ...invitation, destination: parseIp("192.0.2.1") });
  rig.seen.push(...Array.from({ length: 500 }, () => ({ ...invitation, destination: blockOf(0) })));
  rig.run(1);
  const probe = { source: blockOf(0), destination: invitation.source };
  expect(rig.sent).toMatchObject(Array.from({ length: containerProbesMax }, () => probe));
});
