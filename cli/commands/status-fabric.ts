/** `heddle status --fabric`. It exits with 1 unless all is well. */
import type { FabricStatus, Flow, Flows } from "../../api/index.ts";
import { connect } from "../connection.ts";
import { explained, type MemberFlags } from "../local-member.ts";
import type { RemoteOptions } from "../options.ts";
import { print } from "../print.ts";
import { terminalColumns } from "../summary-layout.ts";
import { fabricText } from "./status-fabric-text.ts";

/** A refusal of this age counts as current. */
const refusalAgeMaxMs = 20_000;
const refusalsTimeoutMs = 3000;

export async function fabricStatus(options: MemberFlags): Promise<void> {
  const status = await connect(options)
    .json<FabricStatus>("GET", "/v1/heddle/status/fabric")
    .catch(async (failure: unknown) => {
      throw await explained(failure, options);
    });
  const refused = options.json || status.state !== "ok" ? [] : await currentRefusals(options, status);
  print(options, status, () => fabricText(status, refused, terminalColumns()));
  if (status.state !== "ok") process.exitCode = 1;
}

/** Refusals are no fault of the fabric, but a client cannot tell them from one. They are a hint, so a failure omits them. */
async function currentRefusals(options: RemoteOptions, status: FabricStatus): Promise<readonly Flow[]> {
  const found = await connect({ ...options, timeoutMs: refusalsTimeoutMs })
    .json<Flows>("GET", "/v1/heddle/flows?verdict=refused")
    .catch(() => undefined);
  return found?.flows.filter(({ atMs }) => status.observedAtMs - atMs < refusalAgeMaxMs) ?? [];
}
