/**
 * Identifies a machine, even one cloned from the same image, by two ids: the one that systemd gives an installation
 * (machine-id(5)), and the one that firmware or hypervisor give the hardware (SMBIOS, device tree). Either may be
 * missing, for example in containers, and is then ignored.
 */
import { readFileSync } from "node:fs";

export interface Machine {
  readonly installation?: string;
  readonly hardware?: string;
}

const files = {
  installation: ["/etc/machine-id", "/var/lib/dbus/machine-id"],
  hardware: ["/sys/class/dmi/id/product_uuid", "/sys/firmware/devicetree/base/serial-number"],
} as const;

export function thisMachine(read: (path: string) => string = readText): Machine {
  const first = (paths: readonly string[]) => paths.map(read).find((text) => text !== "");
  const installation = first(files.installation);
  const hardware = first(files.hardware);
  return { ...(installation !== undefined && { installation }), ...(hardware !== undefined && { hardware }) };
}

/** Compares only the ids that both have. */
export function isSameMachine(one: Machine, other: Machine): boolean {
  return (["installation", "hardware"] as const).every(
    (key) => one[key] === undefined || other[key] === undefined || one[key] === other[key],
  );
}

function readText(path: string): string {
  try {
    return readFileSync(path, "utf8").replaceAll("\0", "").trim();
  } catch {
    return "";
  }
}
