/** Gives the probe of a check another address and port. Pure. */
import type { CheckProbe } from "../../health/index.ts";
import { hostOfUrl } from "../../registry/index.ts";

type Target = { readonly address: string; readonly port: number };

/** @param moved returns undefined for a target that stays */
export function withTarget(
  probe: CheckProbe,
  moved: (host: string, port: number) => Target | undefined,
): CheckProbe {
  if ("host" in probe) {
    const target = moved(probe.host, probe.port);
    return target ? { ...probe, host: target.address, port: target.port } : probe;
  }
  const url = probe.kind === "http" ? URL.parse(probe.url) : null;
  if (probe.kind !== "http" || !url) return probe;
  const target = moved(hostOfUrl(probe.url), Number(url.port) || (url.protocol === "https:" ? 443 : 80));
  if (!target) return probe;
  url.hostname = target.address.includes(":") ? `[${target.address}]` : target.address;
  url.port = String(target.port);
  return { ...probe, url: url.href };
}
