/** The machine of this process, with the field names of gopsutil, which Consul uses. The disk is the root file system. */
import { statfs } from "node:fs/promises";
import { cpus, freemem, hostname, machine, platform, release, totalmem, uptime } from "node:os";

export async function hostJson(wallMs: number) {
  const total = totalmem();
  const available = freemem();
  const { bsize, blocks, bfree, bavail } = await statfs("/");
  return {
    Memory: { total, available, ...usage(total - available, available) },
    CPU: cpus().map(({ model, speed }, cpu) => ({ cpu, modelName: model, mhz: speed })),
    Host: {
      hostname: hostname(),
      uptime: Math.round(uptime()),
      bootTime: Math.round(wallMs / 1000 - uptime()),
      os: platform(),
      kernelVersion: release(),
      kernelArch: machine(),
    },
    Disk: {
      path: "/",
      total: blocks * bsize,
      free: bavail * bsize,
      ...usage((blocks - bfree) * bsize, bavail * bsize),
    },
    CollectionTime: wallMs * 1e6,
    Errors: null,
  };
}

function usage(used: number, available: number) {
  return { used, usedPercent: (100 * used) / Math.max(1, used + available) };
}
