/** `heddle status --fabric` and `heddle server forget`. The status exits with 1 unless all is well. */
import type { FabricStatus } from "../../api/index.ts";
import { connect } from "../connection.ts";
import type { RemoteOptions } from "../options.ts";
import { print } from "../print.ts";
import { fabricText } from "./status-fabric-text.ts";

export async function fabricStatus(options: RemoteOptions): Promise<void> {
  const status = await connect(options).json<FabricStatus>("GET", "/v1/heddle/status/fabric");
  print(options, status, () => fabricText(status));
  if (status.state !== "ok") process.exitCode = 1;
}

export async function forgetServer(server: string, options: RemoteOptions): Promise<void> {
  await connect(options).send("DELETE", `/v1/heddle/servers/${encodeURIComponent(server)}`);
  print(
    options,
    { forgotten: server },
    () => `server ${server} is no longer expected; remove it from --server of the agents`,
  );
}
