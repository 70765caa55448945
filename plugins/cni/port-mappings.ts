/**
 * Published ports in the format in which runtimes pass them to a plugin with the capability `portMappings`:
 * `hostPort`, `containerPort`, `protocol` and `hostIP`. containerd writes `HostPort` and so on, because Go's
 * decoder ignores the case of keys. Source: CONVENTIONS.md of the CNI repository and the reference plugin
 * `portmap`.
 */
import * as z from "zod";
import { type Ip, parseIp } from "../../base/addr/index.ts";
import type { PortRequest } from "../endpoint/endpoint.ts";

const port = z.int().min(0).max(65_535);

const address = z.string().transform((text, context): Ip => {
  try {
    return parseIp(text);
  } catch {
    context.addIssue(`${JSON.stringify(text)} is not an IP address`);
    return z.NEVER;
  }
});

const mapping = z.looseObject({
  hostPort: port.default(0),
  containerPort: port.min(1),
  protocol: z
    .string()
    .default("tcp")
    .transform((text) => text.toLowerCase() || "tcp")
    .pipe(z.enum(["tcp", "udp", "sctp"])),
  hostIP: z.union([z.literal(""), address]).nullish(),
});

export const portMappings = z.array(z.preprocess(inOurCase, mapping));

/** Mappings without a host port publish nothing, like in `portmap`. */
export function portRequests(mappings: z.infer<typeof portMappings>): readonly PortRequest[] {
  return mappings
    .filter(({ hostPort }) => hostPort !== 0)
    .map(({ hostPort, containerPort, protocol, hostIP }) => ({
      protocol,
      ...(hostIP && { hostIp: hostIP }),
      hostPort,
      port: containerPort,
    }));
}

function inOurCase(value: unknown): unknown {
  if (typeof value !== "object" || value === null) return value;
  const names = Object.keys(mapping.shape);
  const ours = (key: string) => names.find((name) => name.toLowerCase() === key.toLowerCase()) ?? key;
  return Object.fromEntries(Object.entries(value).map(([key, each]) => [ours(key), each]));
}
