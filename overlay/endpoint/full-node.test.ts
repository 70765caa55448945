/** Attaching an endpoint lists no table that grows with the endpoints of the node. */
import { expect, onTestFinished, test, vi } from "vitest";
import { parseIp, parseMac, parseVni } from "../../base/addr/index.ts";
import { applyAll } from "../../kernel/index.ts";
import { MemoryKernel } from "../../test/fakes/kernel/memory-kernel.ts";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { containerMac, hostInterfaceName } from "../entry/ownership.ts";
import { Reconciler } from "../reconcile/reconciler.ts";
import { UnderlayMtu } from "../underlay-mtu.ts";
import { churnLimits } from "./churn.ts";
import type { AttachedEndpoint } from "./spec.ts";

const address = { ip: parseIp("192.0.2.1"), prefix: 24 };
const vtepMac = parseMac("02:00:00:00:01:00");
const self = { name: "n1", underlay: [address.ip], vtepMac, vni: parseVni(7272), vxlanPort: 4789, zone: "z" };

async function openHost() {
  const clock = new ManualClock();
  const kernel = new MemoryKernel({ clock });
  for (const name of ["eth0", "eth1"]) kernel.addDevice(name);
  await applyAll(kernel, [{ op: "address.put", link: "eth0", ...address }]);
  return { clock, kernel };
}

test("the underlay's MTU is current, and links are listed again only when the address moves", async () => {
  const { kernel } = await openHost();
  const mtu = new UnderlayMtu(kernel);
  expect(await mtu.read(self)).toBe(1500);
  const dumps = vi.spyOn(kernel, "links");
  await applyAll(kernel, [{ op: "link.change", link: "eth0", change: { mtu: 1400 } }]);
  expect(await mtu.read(self)).toBe(1400);
  expect(dumps).not.toHaveBeenCalled();
  await applyAll(kernel, [
    { op: "address.delete", link: "eth0", ...address },
    { op: "address.put", link: "eth1", ...address },
  ]);
  expect(await mtu.read(self)).toBe(1500);
});

test("attachments on a full node share one pass, and a later foreign change is repaired at once", async () => {
  const { kernel, clock } = await openHost();
  const reconciler = new Reconciler({
    kernel,
    clock,
    journal: { load: async () => undefined, save: async () => {} },
  });
  onTestFinished(() => reconciler.stop());
  let endpoints: AttachedEndpoint[] = [];
  const attach = async (at: number) => {
    const containerId = `c${at}`;
    const ip = parseIp(`10.1.0.${at}`);
    const names = {
      containerId,
      ifname: "eth0",
      netns: `/run/netns/c${at}`,
      hostIfname: hostInterfaceName(containerId, "eth0"),
    };
    kernel.addNetns(names.netns);
    const added = await reconciler.attach({
      ...names,
      mac: containerMac(ip),
      hostMac: vtepMac,
      mtu: 1450,
      addresses: [ip],
    });
    endpoints = [...endpoints, added];
    reconciler.setDesired({ self, networks: [], remotes: [], endpoints }, true);
  };
  for (let at = 1; at <= 100; at++) await attach(at);
  reconciler.start();
  await clock.advance(churnLimits.churnDelayMaxMs);
  const { passes } = reconciler.status;
  for (let at = 101; at <= 110; at++) {
    await attach(at);
    await clock.advance(40);
  }
  await clock.advance(churnLimits.churnWindowMs);
  expect(reconciler.status.passes).toBe(passes + 1);

  const link = hostInterfaceName("c1", "eth0");
  await applyAll(kernel, [{ op: "link.change", link, change: { up: false } }]);
  await clock.advance(50);
  expect(await kernel.link(link)).toMatchObject({ up: true });
});
