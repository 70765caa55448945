/** Against the real nft: what the policies do with container probes while the node's table, which tags them, is missing. */
import { expect, test } from "vitest";
import { parseIp } from "../../../base/addr/index.ts";
import { systemClock } from "../../../base/clock/index.ts";
import { openKernel } from "../../../kernel/index.ts";
import { refusalCountsSet } from "../../../overlay/nft/refusals.ts";
import { probePorts } from "../../../overlay/path/path-prober.ts";
import { containerProbeMarks } from "../../../overlay/path/probe-marks.ts";
import { tryRun } from "../../../test/lab/command.ts";
import { inputOf, outside } from "../../../test/lab/filter-members.ts";
import { FilterRig } from "../../../test/lab/filter-rig.ts";
import { requireSandbox } from "../../../test/world.ts";
import { PolicyFilter } from "./policy-filter.ts";

requireSandbox();

test("they are not counted as refused packets, whether they start on this node or on another", async () => {
  const target = parseIp("10.1.0.2");
  const db = { name: "db", ips: [target], network: "a", labels: {} };
  // The rig names its link like the one by which probes enter.
  const probe = { name: "probe", ips: [parseIp("10.1.0.1")] };
  const rig = new FilterRig([db, probe, outside]);
  const kernel = openKernel({ netns: rig.netns });
  const input = () => inputOf([{ name: "closed", network: "a", endpoints: [], ingress: [] }], [db]);
  const filter = new PolicyFilter({ kernel, clock: systemClock, input });
  await filter.update();
  const counts = () => kernel.traffic.nftCounts("inet", "heddle_policy", refusalCountsSet)?.packets;

  rig.send("probe", "local", target, 80);
  const { sourcePort, port } = probePorts;
  const disguise = `tcp sport set ${sourcePort} tcp window set ${containerProbeMarks.inboundWindow} counter`;
  rig.inNode(`nft 'table ip rig { chain c { type filter hook prerouting priority -400; ${disguise}; }; }'`);
  tryRun(["ip", "netns", "exec", "outside", "timeout", "2", "bash", "-c", `: > /dev/tcp/${target}/${port}`]);
  expect(rig.inNode("nft list table ip rig")).toMatch(/packets [1-9]/);
  expect(counts()).toEqual(new Map());

  rig.send("outside", "an ordinary packet", target, 80);
  expect([...(counts()?.values() ?? [])]).toEqual([1]);
  await filter.stop();
  rig.close();
  kernel.close();
});
