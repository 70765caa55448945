/** The `--publish` options of a container, as its user wrote them. The ports of `--publish-all` are not among them. */
import * as z from "zod";
import { type Ip, isIp, parseIp } from "../../../base/addr/index.ts";

export interface PortSetting {
  /** The container's port, such as `80/tcp`. */
  readonly port: string;
  readonly hostIp?: Ip;
  /** A number or a range; empty for any free port. */
  readonly hostPorts: string;
}

const text = z.string().catch("");
export const portBindings = z
  .record(z.string(), z.array(z.object({ HostIp: text, HostPort: text })).nullable())
  .nullish()
  .catch(null);
const inspectionSchema = z.object({ HostConfig: z.object({ PortBindings: portBindings }) });

/** Returns undefined for anything but the inspection of a container. */
export function portSettingsIn(inspection: unknown): readonly PortSetting[] | undefined {
  const { data } = inspectionSchema.safeParse(inspection);
  if (!data) return undefined;
  return Object.entries(data.HostConfig.PortBindings ?? {}).flatMap(([port, bindings]) =>
    (bindings ?? []).map(({ HostIp, HostPort }) => ({
      port: port.includes("/") ? port.toLowerCase() : `${port}/tcp`,
      ...(isIp(HostIp) && { hostIp: parseIp(HostIp) }),
      hostPorts: HostPort === "0" ? "" : HostPort,
    })),
  );
}
