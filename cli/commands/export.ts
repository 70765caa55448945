/** `heddle export add | ls | rm`. Each prints the resulting list, where a misspelt name shows by its zero instances. */
import type { LinkStore } from "../../control/index.ts";
import { connect } from "../connection.ts";
import type { RemoteOptions } from "../options.ts";
import { print } from "../print.ts";
import { table } from "../table.ts";

type Exports = ReturnType<LinkStore["exports"]>;

const path = "/v1/heddle/exports";

export async function add(services: readonly string[], options: RemoteOptions): Promise<void> {
  show(options, await connect(options).json<Exports>("POST", path, { services }));
}

export async function list(options: RemoteOptions): Promise<void> {
  show(options, await connect(options).json<Exports>("GET", path));
}

export async function remove(services: readonly string[], options: RemoteOptions): Promise<void> {
  const names = services.map(encodeURIComponent).join();
  show(options, await connect(options).json<Exports>("DELETE", `${path}/${names}`));
}

function show(options: RemoteOptions, found: Exports): void {
  const rows = found.map(({ service, instances }) => [service, instances]);
  print(options, found, () => table(["EXPORTED SERVICE", "INSTANCES"], rows));
}
