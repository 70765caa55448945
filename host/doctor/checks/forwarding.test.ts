/** The advice for forwarding that an earlier release has turned on. test/closed/upgrade.test.ts carries it out. */
import { expect, test } from "vitest";
import { parseIp } from "../../../base/addr/index.ts";
import { systemHost } from "../host-view.ts";
import { inspect } from "../inspect.ts";
import { defaultUses } from "../uses.ts";
import { forwarding } from "./forwarding.ts";

test.each([
  ["a second LAN", ["eth1"], "", [/^sysctl -w net.ipv4.ip_forward=72$/]],
  ["a VPN that may need it", ["eth1", "wg0"], "", [/^reboot the host when it suits you/]],
  ["only its uplink", [], "", []],
  ["a file that makes it a router", ["eth1"], "net/ipv4/ip_forward=1\n", []],
])("the fix for a host with %s", async (_, names, file, fixes) => {
  const host = {
    ...systemHost(),
    list: () => [],
    read: (path: string) => (path === "/etc/sysctl.conf" ? file : undefined),
    run: async () => "{}",
  };
  const links = ["eth0", ...names].map((name, i) => ({
    name,
    ip: parseIp(`10.8.${i}.1`),
    isGuest: name === "wg0",
  }));
  const [report] = await inspect(
    host,
    { ...defaultUses("/data"), unmarkedForwarding: [{ family: 4, links }] },
    [forwarding],
  );
  expect(report?.reason).toBeUndefined();
  expect(report?.problems.map(({ fix }) => fix)).toEqual(fixes.map((fix) => expect.stringMatching(fix)));
});
