/** `--beside-consul` for `heddle init` and `heddle join`: writes the settings of this host's Consul agent as Heddle's own. */
import { join } from "node:path";
import { isMoveFinished, loadConsulHost } from "../../features/index.ts";
import { consulAddressOf } from "../beside-consul.ts";
import type { SetupOptions } from "./carry-out.ts";
import type { Change, Machine } from "./plan.ts";
import { refused, type SettingValues, type SetupCommand } from "./settings.ts";

export const controlPort = 8502;
/** For a host whose Consul serves gRPC on that port. */
const otherControlPort = 18_502;

export interface BesideConsul<Options> {
  /** With the name and the address of Consul's node. */
  readonly options: Options;
  readonly settings: SettingValues;
  readonly controlPort: number;
  readonly changes: readonly Change[];
  readonly notes: readonly string[];
  /** The token that this host would keep has rights that only a server needs. */
  readonly readsAcls?: boolean | undefined;
  /** Checks the settings of a fabric, as far as they are known. @throws CLI_SETUP_REFUSED */
  assertFits(fabric: { readonly datacenter?: string | undefined; readonly acl?: string | undefined }): void;
  save(): void;
}

/** Without the option, the result changes nothing. @throws the errors of `examineConsul` and `followSettings` */
export async function besideConsul<Options extends SetupOptions>(
  command: SetupCommand,
  machine: Machine,
  options: Options,
): Promise<BesideConsul<Options>> {
  const { settings, dataDir, hasStore, hasJournal } = machine;
  const stated = settings.value("beside-consul");
  if ((options.besideConsul ?? stated) === undefined || isMoveFinished(dataDir))
    return { options, settings: {}, controlPort, changes: [], notes: [], assertFits() {}, save() {} };
  const { examineConsul, followSettings, takenPorts } = await loadConsulHost();
  const address = consulAddressOf(options.besideConsul ?? stated);
  const consul = await examineConsul(dataDir, address);
  // That token is Consul's, and Heddle knows it only after the import.
  for (const name of ["CONSUL_HTTP_TOKEN", "CONSUL_HTTP_TOKEN_FILE"]) delete process.env[name];
  const ofOptions: Readonly<Record<string, string | undefined>> = {
    node: options.node,
    advertise: options.advertise,
  };
  const given = (key: string) =>
    ofOptions[key] ?? (settings.isOperators(key) ? settings.value(key) : undefined);
  const { acl, ...followed } = followSettings(consul.settings, consul.facts, given);
  const { node, address: advertise } = consul.settings;
  const assertFits: BesideConsul<Options>["assertFits"] = (fabric) => {
    for (const key of ["datacenter", "acl"] as const)
      if ((fabric[key] ?? consul.settings[key]) !== consul.settings[key])
        throw refused(
          command,
          `Consul has ${key} ${consul.settings[key]}, but the fabric has ${fabric[key]}; found a fabric with \`heddle init --beside-consul\``,
        );
  };
  if (hasStore || hasJournal) assertFits({ datacenter: settings.value("datacenter") ?? "dc1" });
  if (hasStore) assertFits({ acl: settings.value("acl") ?? "off" });
  return {
    options: { ...options, node, advertise },
    settings: {
      ...followed,
      ...(command === "init" && { acl }),
      "beside-consul": address ?? stated ?? "true",
    },
    controlPort: takenPorts(consul.settings, [controlPort]).length > 0 ? otherControlPort : controlPort,
    changes: [
      {
        kind: "consul",
        target: join(dataDir, "consul"),
        summary: "save Consul's settings, and the token for it",
      },
    ],
    notes: [
      "Until the move is finished, Heddle listens on spare ports, which an nftables table closes to other machines.",
    ],
    readsAcls: consul.readsAcls,
    assertFits,
    save: consul.save,
  };
}
