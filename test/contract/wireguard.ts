/**
 * The contract of a WireGuard device, checked with wg(8). It uses node:assert, because the kernel's device is tested in a
 * virtual machine without Vitest (test/vm).
 */
import assert from "node:assert/strict";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { parseCidr, parseIp } from "../../base/addr/index.ts";
import { openKernel, type WireguardDevice } from "../../kernel/index.ts";
import { newKeyPair } from "../../overlay/index.ts";
import { ensureLink, type LinkSettings } from "../../overlay/wireguard/mesh-link.ts";
import { run, tryRun, waitFor } from "../lab/command.ts";

const name = "wg-contract";
const own = newKeyPair();
const first = newKeyPair().publicKey;
const second = newKeyPair().publicKey;
const block4 = parseCidr("10.1.0.0/24");
const block6 = parseCidr("fd01::/64");
const settings: LinkSettings = {
  name,
  mtu: 1420,
  privateKey: own.privateKey,
  port: 51_999,
  allowsWireguardGo: true,
};

export const wireguardContract: Readonly<Record<string, () => Promise<void>>> = {
  "wg shows the key, port and peers that were set": () =>
    withDevice(async (open) => {
      const endpoint = { ip: parseIp("::1"), port: 7 };
      await (await open()).change({
        peers: [{ publicKey: first, endpoint, keepaliveSeconds: 25, allowed: [block4, block6] }],
      });
      assert.deepEqual(["private-key", "public-key", "listen-port"].map(show), [
        own.privateKey,
        own.publicKey,
        "51999",
      ]);
      assert.equal(show("endpoints"), `${first}\t[::1]:7`);
      assert.equal(show("persistent-keepalive"), `${first}\t25`);
      assert.equal(show("allowed-ips"), `${first}\t${block4} ${block6}`);
    }),

  "read() returns what wg has set": () =>
    withDevice(async (open) => {
      const device = await open();
      for (const [ip, text] of [
        ["127.0.0.1", "127.0.0.1:9"],
        ["::1", "[::1]:9"],
      ] as const) {
        run(["wg", "set", name, "peer", first, "endpoint", text, "allowed-ips", `${block4},${block6}`]);
        const peer = {
          publicKey: first,
          endpoint: { ip, port: 9 },
          keepaliveSeconds: 0,
          allowed: [block4, block6],
          receivedBytes: 0,
        };
        assert.deepEqual(await device.read(), {
          privateKey: own.privateKey,
          port: settings.port,
          peers: [peer],
        });
      }
    }),

  "a prefix moves to another peer, a list is replaced, and a peer is removed": () =>
    withDevice(async (open) => {
      const device = await open();
      await device.change({
        peers: [
          { publicKey: first, allowed: [block4, block6] },
          { publicKey: second, allowed: [block4] },
        ],
      });
      assert.deepEqual(
        new Set(show("allowed-ips").split("\n")),
        new Set([`${first}\t${block6}`, `${second}\t${block4}`]),
      );
      await device.change({
        peers: [
          { publicKey: first, isRemoved: true },
          { publicKey: second, replacesAllowed: true },
        ],
      });
      assert.equal(show("allowed-ips"), `${second}\t(none)`);
    }),

  "a peer may have more prefixes than one netlink message holds": () =>
    withDevice(async (open) => {
      const device = await open();
      const allowed = Array.from({ length: 2500 }, (_, i) => parseCidr(`fd02:${i}::/64`));
      await device.change({ peers: [{ publicKey: first, allowed, replacesAllowed: true }] });
      assert.equal(show("allowed-ips").split(" ").length, allowed.length);
      assert.deepEqual(
        (await device.read()).peers.map((peer) => peer.allowed.toSorted()),
        [allowed.toSorted()],
      );
    }),

  "a taken port is reported until it is free": () =>
    withDevice(async (open) => {
      const other = createSocket("udp4").bind(settings.port);
      await once(other, "listening");
      try {
        for (let i = 0; i < 3; i++) await assert.rejects(open(), { code: "OVERLAY_WIREGUARD_PORT_TAKEN" });
      } finally {
        other.close();
      }
      await waitFor("the port", open);
      assert.match(run(["ss", "-uln"]), /0\.0\.0\.0:51999/);
    }),
};

function show(field: string): string {
  return run(["wg", "show", name, field]).trim();
}

async function withDevice(test: (open: () => Promise<WireguardDevice>) => Promise<void>): Promise<void> {
  const kernel = openKernel();
  try {
    await test(async () => (await ensureLink(kernel, settings)).device);
  } finally {
    kernel.close();
    tryRun(["ip", "link", "delete", name]);
    await waitFor("the device to disappear", () => !run(["wg", "show", "interfaces"]).includes(name));
  }
}
