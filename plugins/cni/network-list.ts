/**
 * The network list that Heddle writes for container runtimes, and the check whether a list is Heddle's. An
 * unmodified one has one plugin of type `heddle`, without any key that is not written here. A list with such a
 * plugin and additions was edited by an operator.
 */
import * as z from "zod";
import { parseJson } from "../../base/text/index.ts";
import { pluginType } from "./config.ts";
import type { CniVersion } from "./version.ts";

/** Runtimes use the newest version in `cniVersions` that they support; those from before 1.1.0 read only this field. */
const listVersion: CniVersion = "1.0.0";
const listVersions: readonly CniVersion[] = ["0.4.0", "1.0.0"];
/**
 * With this version, containerd 2 and CRI-O send STATUS, which must fail while no pod can be added. Kubernetes then takes the
 * node's running pods out of their Services, and later evicts them. So a list has the version only on request.
 */
const statusVersion: CniVersion = "1.1.0";
/** Capabilities that runtimes may use: fixed addresses, a MAC, published ports, DNS aliases. */
const capabilities = { ips: true, mac: true, portMappings: true, aliases: true } as const;

export type Owner = "ours" | "edited" | "foreign";

/** `podman run --network default` selects podman's own default, so the network `default` has Heddle's name instead. */
export function listNameOf(network: string): string {
  return network === "default" ? "heddle" : network;
}

export function listText(name: string, network: string, withStatus = false): string {
  const cniVersions = withStatus ? [...listVersions, statusVersion] : listVersions;
  const plugins = [{ type: pluginType, network, capabilities }];
  const list = { cniVersion: listVersion, cniVersions, name, plugins };
  return `${JSON.stringify(list, undefined, 2)}\n`;
}

const ownList = z.strictObject({
  cniVersion: z.string(),
  cniVersions: z.array(z.string()),
  name: z.string(),
  plugins: z.tuple([
    z.strictObject({
      type: z.literal(pluginType),
      network: z.string(),
      capabilities: z.record(z.string(), z.boolean()),
    }),
  ]),
});

const anyList = z.looseObject({
  name: z.string().default(""),
  plugins: z.array(z.looseObject({ type: z.string() })),
});
/** A configuration of a single plugin, the format of old runtimes. */
const single = z.looseObject({ name: z.string().default(""), type: z.string() });

/** Returns the content of a list if it is Heddle's own. */
export function ownListIn(content: Uint8Array): z.infer<typeof ownList> | undefined {
  return ownList.safeParse(parseJson(content)).data;
}

export function offersStatus({ cniVersions }: z.infer<typeof ownList>): boolean {
  return cniVersions.includes(statusVersion);
}

export function ownerOfList(content: Uint8Array): Owner {
  if (ownListIn(content)) return "ours";
  const { data } = anyList.safeParse(parseJson(content));
  return data?.plugins.some(({ type }) => type === pluginType) ? "edited" : "foreign";
}

/** Returns the network name that a runtime would read from the file; undefined if it is not a configuration. */
export function networkNameIn(content: Uint8Array): string | undefined {
  const value = parseJson(content);
  return anyList.safeParse(value).data?.name ?? single.safeParse(value).data?.name;
}
