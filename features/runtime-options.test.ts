/** Every option that a runtime's plugin accepts has an effect. The tests of each plugin show that all others are refused. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { followedKeys } from "../plugins/cni/config-keys.ts";
import { bridgeOptionsIn, unfollowedOptions } from "./docker/driver/bridge-options.ts";
import { acceptedOptions, networkOptions } from "./docker/driver/network-options.ts";
import { podmanOptions } from "./docker/netavark/messages.ts";

const bridge = "com.docker.network.bridge.";
const read = (options: object) => networkOptions({ "com.docker.network.generic": options });

/** A value of each option that changes the network. */
const ofHeddle = {
  "heddle.network": "shop",
  "heddle.backend": "wireguard",
  "heddle.masquerade": "false",
  "heddle.create": "false",
  "heddle.mark": "/1",
  "heddle.policy": "open",
  "heddle.fixed-addresses": "true",
  "com.docker.network.driver.mtu": "1400",
};
/** A value of each option that Heddle must refuse in a network that masquerades and is not encrypted. */
const ofDocker = {
  [`${bridge}host_binding_ipv4`]: "localhost",
  [`${bridge}enable_ip_masquerade`]: "false",
  [`${bridge}enable_icc`]: "false",
  [`${bridge}inhibit_ipv4`]: "true",
  [`${bridge}gateway_mode_ipv4`]: "routed",
  [`${bridge}gateway_mode_ipv6`]: "isolated",
  [`${bridge}trusted_host_interfaces`]: "eth1,eth2",
  "com.docker.network.host_ipv4": "192.0.2.1",
  "com.docker.network.host_ipv6": "2001:db8::1",
  encrypted: "",
};
const ofEngine = ["com.docker.network.enable_ipv4", "com.docker.network.enable_ipv6"];

test("Docker's driver accepts only options that it reads", () => {
  expect(new Set(acceptedOptions)).toEqual(
    new Set([...Object.keys({ ...ofHeddle, ...ofDocker }), ...ofEngine]),
  );
  for (const [key, value] of Object.entries(ofHeddle))
    expect(read({ [key]: value }), key).not.toEqual(read({}));
  const refused = unfollowedOptions(bridgeOptionsIn(ofDocker), { masquerade: true });
  expect(new Set(refused.map(({ key }) => key))).toEqual(new Set(Object.keys(ofDocker)));
  expect(read({ ...ofHeddle, ...ofDocker, "heddle.label.a": "b", parent: "eth0" }).unknown).toEqual([
    "parent",
  ]);
});

test.each([
  [
    "CNI",
    ["../plugins/cni/plugin.ts", "../plugins/cni/list-network.ts"],
    followedKeys.top,
    ["type", "capabilities"],
  ],
  ["CNI's ipam", ["../plugins/cni/plugin.ts", "../plugins/cni/list-network.ts"], followedKeys.ipam, ["type"]],
  [
    "CNI's capabilities",
    ["../plugins/cni/plugin.ts", "../plugins/cni/config.ts"],
    followedKeys.runtimeConfig,
    [],
  ],
  ["netavark", ["docker/netavark/plugin.ts"], Object.keys(podmanOptions.shape), []],
])("the code reads each key of %s", (_, files, keys, ofRuntime: readonly string[]) => {
  const code = files.map((file) => readFileSync(join(import.meta.dirname, file), "utf8")).join("\n");
  const isRead = (key: string) =>
    new RegExp(
      `(onfig|ipam|options)\\??\\.${key}\\b|const {[^}]*\\b${key}\\b[^}]*} = (config|network.options)`,
    ).test(code);
  expect(keys.filter((key) => !isRead(key) && !ofRuntime.includes(key))).toEqual([]);
});
