/** `/debug/pprof/…`: profiles of this process for `go tool pprof`. They contain names of functions, but no data. */
import type { Clock } from "../../../base/clock/index.ts";
import { FabricError } from "../../../base/errors/index.ts";
import { badRequest } from "../../http/query.ts";
import type { Call, Route } from "../../http/route.ts";

/** Duration of a profile. */
export const profileSecondsMax = 300;
const defaultSeconds = { cpu: 30, heap: 5 };

export function profileRoutes(clock: Clock): readonly Route[] {
  const profile = (kind: "cpu" | "heap") => async (call: Call) => {
    call.rights().assertConsulOperator("read");
    const seconds = Number(call.query.get("seconds") || defaultSeconds[kind]);
    if (!(seconds > 0 && seconds <= profileSecondsMax))
      throw badRequest(`Invalid value for ?seconds: expected a number above 0, at most ${profileSecondsMax}`);
    const { recordProfile } = await import("../operator/profiler.ts");
    const body = await recordProfile(kind, {
      clock,
      durationMs: seconds * 1000,
      signal: call.request.signal,
    });
    return { status: 200, headers: { "Content-Type": "application/octet-stream" }, body };
  };
  const refuse = () => {
    throw new FabricError(
      "API_NOT_IMPLEMENTED",
      "Heddle does not support the profiles of Go's runtime: use /debug/pprof/profile or /debug/pprof/heap",
    );
  };
  return [
    { path: "/debug/pprof/profile", methods: { GET: profile("cpu") } },
    { path: "/debug/pprof/heap", methods: { GET: profile("heap") } },
    { path: "/debug/pprof/*", methods: { GET: refuse } },
  ];
}
