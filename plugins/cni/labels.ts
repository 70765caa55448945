/**
 * Labels of a container for network policies: `labels` in the configuration's `args.cni`, as the CNI conventions describe
 * them, and each argument of CNI_ARGS, such as K8S_POD_NAME.
 *
 * Source: https://www.cni.dev/docs/conventions/
 */
import * as z from "zod";
import { FabricError } from "../../base/errors/index.ts";
import type { CniConfig } from "./config.ts";
import type { CniEnvironment } from "./environment.ts";

const listed = z.array(z.looseObject({ key: z.string().min(1), value: z.string() })).nullish();

/** @throws CNI_CONFIG_INVALID */
export function labelsOf({ args }: CniConfig, environment: CniEnvironment): Readonly<Record<string, string>> {
  const parsed = listed.safeParse(args?.cni?.["labels"]);
  if (!parsed.success)
    throw new FabricError(
      "CNI_CONFIG_INVALID",
      'read the network configuration: args.cni.labels must be a list such as [{"key": "app", "value": "web"}]',
    );
  return Object.fromEntries([
    ...environment.args,
    ...(parsed.data ?? []).map(({ key, value }) => [key, value] as const),
  ]);
}
