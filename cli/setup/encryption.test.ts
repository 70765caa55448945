import { expect, test } from "vitest";
import { parseIp } from "../../base/addr/index.ts";
import { assertCanEncrypt } from "./encryption.ts";

const rented = {
  address: "203.0.113.1",
  server: "198.51.100.1:8502",
  requiresEncryption: true,
  inKernel: false,
  isInstalled: false,
  settings: {} as Readonly<Record<string, string>>,
};

function check(changes: Partial<typeof rented>): Promise<void> {
  const machine = { ...rented, ...changes };
  return assertCanEncrypt(
    machine,
    parseIp(machine.address),
    { value: (key) => machine.settings[key] },
    { inKernel: async () => machine.inKernel, hasWireguardGo: () => machine.isInstalled },
  );
}

const lan = { address: "10.0.0.2", server: "10.0.0.1:8502" };

test.each([
  [{}, "or install the package wireguard-go and add --wireguard-go"],
  [{ isInstalled: true }, "or add --wireguard-go"],
  [{ settings: { "wireguard-go": "true" } }, "or install the package wireguard-go"],
  [{ address: lan.address }, "no WireGuard"],
  [{ ...lan, settings: { "public-address": "203.0.113.1" } }, "no WireGuard"],
])("assertCanEncrypt() refuses a machine without WireGuard: %j", async (machine, text) => {
  await expect(check(machine)).rejects.toThrow(text);
});

test.each([
  { inKernel: true },
  { isInstalled: true, settings: { "wireguard-go": "true" } },
  { requiresEncryption: false },
  lan,
])("assertCanEncrypt() accepts %j", async (machine) => {
  await expect(check(machine)).resolves.toBeUndefined();
});
