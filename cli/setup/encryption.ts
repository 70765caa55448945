/** Refuses a machine that would need WireGuard in its new fabric and has none, before `heddle join` changes anything. */
import { spawnSync } from "node:child_process";
import { type Ip, isPublicIp } from "../../base/addr/index.ts";
import { ipOf, type TrustedServer } from "../../control/index.ts";
import { kernelHasWireguard } from "../../kernel/index.ts";
import { switchOf } from "../config/parse-config.ts";
import { refused, type Settings } from "./settings.ts";

export interface WireguardEngines {
  inKernel(): Promise<boolean>;
  hasWireguardGo(): boolean;
}

const ofHost: WireguardEngines = {
  inKernel: kernelHasWireguard,
  hasWireguardGo: () => spawnSync("wireguard-go", ["--version"]).status === 0,
};

/** `address` is the machine's underlay address. @throws CLI_SETUP_REFUSED */
export async function assertCanEncrypt(
  found: Pick<TrustedServer, "server" | "requiresEncryption"> | undefined,
  address: Ip,
  settings: Pick<Settings, "value">,
  engines = ofHost,
): Promise<void> {
  if (!found?.requiresEncryption) return;
  const isPublic =
    [address, ipOf(found.server)].some((ip) => ip !== undefined && isPublicIp(ip)) ||
    settings.value("public-address") !== undefined;
  if (!isPublic || (await engines.inKernel())) return;
  const isAllowed = switchOf(settings.value("wireguard-go") ?? "") === true;
  const isInstalled = engines.hasWireguardGo();
  if (isAllowed && isInstalled) return;
  const steps = [
    ...(isInstalled ? [] : ["install the package wireguard-go"]),
    ...(isAllowed ? [] : ["add --wireguard-go"]),
  ];
  throw refused(
    "join",
    `traffic between public addresses must be encrypted, and this kernel has no WireGuard; install its module, or ${steps.join(" and ")}`,
  );
}
