/** The types of checks that run at an interval, and the boundary around their runs. */
import { reportDefect } from "../../base/defects/index.ts";
import { messageOf } from "../../base/errors/index.ts";
import { formatDuration } from "../../base/text/index.ts";
import { execProbe } from "./exec-probe.ts";
import { grpcProbe } from "./grpc-probe.ts";
import { h2PingProbe } from "./h2ping-probe.ts";
import { httpProbe } from "./http-probe.ts";
import { clipText } from "./output.ts";
import type { CheckFields, ProbeContext, ProbeResult, ProbeType, Timing } from "./probe.ts";
import { ProbeScope } from "./probe-scope.ts";
import { scriptProbe } from "./script-probe.ts";
import { tcpProbe } from "./tcp-probe.ts";
import { udpProbe } from "./udp-probe.ts";

const types = [httpProbe, tcpProbe, udpProbe, grpcProbe, h2PingProbe, execProbe, scriptProbe] as const;

type ProbeOf<T> = T extends ProbeType<infer P> ? P : never;
export type TimedProbe = ProbeOf<(typeof types)[number]>;

const typeOfKind = new Map<string, ProbeType<TimedProbe>>(
  // Each type only gets probes of its own kind.
  types.map((type) => [type.kind, type as unknown as ProbeType<TimedProbe>]),
);

/** Undefined for a kind that this release does not have, as in the journal of a later one. */
export function probeTypeOf({ kind }: TimedProbe): ProbeType<TimedProbe> | undefined {
  return typeOfKind.get(kind);
}

/** Never rejects, ends when the signal aborts, and leaves nothing open. */
export async function runProbe(
  probe: TimedProbe,
  context: Omit<ProbeContext, "scope">,
): Promise<ProbeResult> {
  const { signal, limits, timeoutMs } = context;
  const type = probeTypeOf(probe);
  if (!type) return { status: "critical", output: `unknown type of check: ${probe.kind}` };
  const scope = new ProbeScope((error) => reportDefect(`run a check of type ${probe.kind}`, error));
  let lead = "";
  const { status, output } = await scope
    .run(async () => {
      lead = type.subjectOf ? `${type.subjectOf(probe)}: ` : "";
      signal.throwIfAborted();
      signal.addEventListener("abort", scope.fail);
      scope.defer(() => signal.removeEventListener("abort", scope.fail));
      return type.run(probe, { ...context, scope });
    })
    .catch((error: unknown): ProbeResult => {
      if (!signal.aborted) return { status: "critical", output: errorText(error) };
      const time = formatDuration(timeoutMs);
      const late = type.isProgram ? `Timed out (${time}) running check` : `no answer within ${time}`;
      return { status: "critical", output: late };
    });
  return { status, output: clipText(lead + output, limits.outputMaxBytes) };
}

/** A name with several unreachable addresses causes an AggregateError without its own message. */
function errorText(error: unknown): string {
  const isList = error instanceof AggregateError && error.message === "";
  return isList ? error.errors.map((each) => messageOf(each)).join("; ") : messageOf(error);
}

/** Fields of Consul's JSON that only checks of these types have, in lower case. */
export const probeFields: readonly string[] = types.flatMap(({ field, options }) => [
  field.toLowerCase(),
  ...options,
]);

export interface SelectedProbe {
  /** The field that selects the type. */
  readonly field: string;
  /** @throws HEALTH_INVALID_CHECK */
  read(timing: Timing): TimedProbe;
}

/** Returns each type that the fields of a check select; a valid check has at most one. */
export function selectedProbes(fields: CheckFields): readonly SelectedProbe[] {
  return [...typeOfKind.values()].filter(isSelected).map((type) => ({
    field: type.field,
    read: (timing) => ({ kind: type.kind, ...type.read(fields), ...timing }) as TimedProbe,
  }));

  function isSelected(type: ProbeType<TimedProbe>): boolean {
    return type.isSelected?.(fields) ?? Boolean(fields.text(type.field.toLowerCase())?.trim());
  }
}
