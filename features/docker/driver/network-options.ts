/**
 * Options of `docker network create`: those given with `-o`, and the engine's own. Each option is followed
 * or refused. Those of Docker's own drivers are in bridge-options.ts.
 */
import * as z from "zod";
import { FabricError } from "../../../base/errors/index.ts";
import { type Isolation, isolations } from "../../../ipam/index.ts";
import { backendNames } from "../../../overlay/index.ts";
import { type BridgeOptions, bridgeKeys, bridgeOptionsIn } from "./bridge-options.ts";

/** `-o` and `--ipam-opt`: the fabric network to join; created if it does not exist. */
export const networkOption = "heddle.network";
/** `false` refuses a fabric network that does not exist, such as one that was deleted a moment ago. */
export const createOption = "heddle.create";
/** The owner for which the Docker network is made, as in endpoint/network-mark.ts. Default: the current one. */
export const markOption = "heddle.mark";
/** Overrides what the pool's options imply. Debian 13's Compose drops those. */
const fixedOption = "heddle.fixed-addresses";
/** Docker does not pass the labels of a network to its driver. */
const labelPrefix = "heddle.label.";
const genericKey = "com.docker.network.generic";

export interface NetworkOptions {
  readonly network?: string;
  readonly mustExist?: true;
  readonly mark?: string;
  readonly backend?: string;
  readonly masquerade?: boolean;
  readonly mtu?: number;
  /** `--internal` sets `internal`. */
  readonly policy?: Isolation;
  /** Services of other hosts may have fixed addresses anywhere in the subnet. */
  readonly mayHaveFixed?: boolean;
  readonly labels?: Readonly<Record<string, string>>;
  readonly bridgeOptions: BridgeOptions;
  /** The keys that would have no effect. */
  readonly unknown: readonly string[];
}

const size = z
  .string()
  .regex(/^\d{1,5}$/, "must be a number of bytes")
  .transform(Number);
const schema = z
  .looseObject({
    [networkOption]: z.string().min(1).max(63).optional(),
    "heddle.backend": z.enum(backendNames).optional(),
    "heddle.masquerade": z.enum(["true", "false"]).optional(),
    [createOption]: z.enum(["true", "false"]).optional(),
    [markOption]: z
      .string()
      .regex(/^[a-z0-9]{0,63}\/\d{1,16}$/, "is set by the agent; omit it")
      .optional(),
    "heddle.policy": z.enum(isolations).optional(),
    [fixedOption]: z.enum(["true", "false"]).optional(),
    "com.docker.network.driver.mtu": size.optional(),
  })
  .check((context) => {
    for (const key of Object.keys(context.value)) {
      if (key.startsWith("heddle.") && !key.startsWith(labelPrefix) && !known.has(key)) {
        context.issues.push({
          code: "custom",
          input: key,
          path: [key],
          message: `is not an option; use one of ${[...known].join(", ")}, ${labelPrefix}KEY`,
        });
      }
    }
  });
const known: ReadonlySet<string> = new Set([
  networkOption,
  "heddle.backend",
  "heddle.masquerade",
  "heddle.policy",
  fixedOption,
  createOption,
  markOption,
]);

/** The engine itself follows the last two. */
export const acceptedOptions: readonly string[] = [
  ...Object.keys(schema.shape),
  ...bridgeKeys,
  "com.docker.network.enable_ipv4",
  "com.docker.network.enable_ipv6",
];

/** @throws DOCKER_OPTION_INVALID */
export function networkOptions(options: Readonly<Record<string, unknown>>): NetworkOptions {
  const parsed = schema.safeParse(options[genericKey] ?? {});
  if (!parsed.success) {
    const problems = parsed.error.issues.map(({ path, message }) => `${path.join(".")}: ${message}`);
    throw new FabricError("DOCKER_OPTION_INVALID", `create the Docker network: ${problems.join("; ")}`);
  }
  const given = parsed.data;
  const network = given[networkOption];
  const masquerade = given["heddle.masquerade"];
  const mtu = given["com.docker.network.driver.mtu"];
  const policy = policyOf(given["heddle.policy"], options["com.docker.network.internal"] === true);
  const labels = Object.entries(given)
    .filter(([key]) => key.startsWith(labelPrefix))
    .map(([key, value]) => [key.slice(labelPrefix.length), String(value)] as const);
  return {
    bridgeOptions: bridgeOptionsIn(given),
    unknown: Object.keys(given).filter(
      (key) => !acceptedOptions.includes(key) && !key.startsWith(labelPrefix),
    ),
    ...(labels.length > 0 && { labels: Object.fromEntries(labels) }),
    ...(network !== undefined && { network }),
    ...(given[createOption] === "false" && { mustExist: true }),
    ...(given[markOption] && { mark: given[markOption] }),
    ...(given["heddle.backend"] && { backend: given["heddle.backend"] }),
    ...(masquerade && { masquerade: masquerade === "true" }),
    ...(mtu !== undefined && { mtu }),
    ...(policy && { policy }),
    ...(given[fixedOption] && { mayHaveFixed: given[fixedOption] === "true" }),
  };
}

function policyOf(named: Isolation | undefined, isInternal: boolean): Isolation | undefined {
  if (!isInternal || named === undefined || named === "internal") return isInternal ? "internal" : named;
  throw new FabricError(
    "DOCKER_OPTION_INVALID",
    `create the Docker network: --internal and heddle.policy=${named} exclude each other; omit one`,
  );
}

/** True for the name of a fabric network that was created for a Docker network and has no other use. */
export function isMadeName(name: string): boolean {
  return /^docker-[0-9a-f]{12}$/.test(name);
}
