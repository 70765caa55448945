/** Finds the link of the default route in /proc/net (proc_net(5)), IPv4 first. */
import type { HostView } from "./host-view.ts";

export function uplinkOf(host: Pick<HostView, "read">): string | undefined {
  const rows4 = rowsOf(host.read("/proc/net/route"));
  const ipv4 = rows4.find(([, destination, , , , , , mask]) => /^0+$/.test(`${destination}${mask}`));
  if (ipv4) return ipv4[0];
  const rows6 = rowsOf(host.read("/proc/net/ipv6_route"));
  return rows6.find(([to, length, ...rest]) => /^0+$/.test(`${to}${length}`) && rest.at(-1) !== "lo")?.at(-1);
}

function rowsOf(text = ""): string[][] {
  return text
    .split("\n")
    .map((line) => line.trim().split(/\s+/))
    .filter((words) => words.length > 1);
}
