/** The options that must be the same on all servers and have no value in the store. The status compares them. */

import { printQuantity } from "../base/text/index.ts";
import { listValue, type ServerOptions } from "../daemon/index.ts";
import { settableLimits } from "./config/settable-limits.ts";
import { dnsDomainsOption } from "./dns-domains.ts";
import { clustersOption } from "./kubernetes-options.ts";
import type { ServerFlags } from "./options.ts";

type SharedFlags = Pick<
  ServerFlags,
  | "datacenter"
  | "dnsDomain"
  | "insecure"
  | "limits"
  | "kubernetes"
  | "kubernetesAccount"
  | "defaultLoadBalancer"
>;

export function sharedSettingsOption(flags: SharedFlags): Pick<ServerOptions, "sharedSettings"> {
  // The path of a kubeconfig may differ between machines.
  const clusters = clustersOption(flags).clusters?.map(({ name }) => name) ?? [];
  const settings: Record<string, string> = { datacenter: flags.datacenter };
  const { dnsDomains } = dnsDomainsOption(flags);
  if (dnsDomains) settings["dns-domain"] = listValue(dnsDomains);
  if (flags.insecure) settings["insecure"] = "true";
  if (clusters.length > 0) settings["kubernetes"] = listValue(clusters);
  if (flags.kubernetesAccount) settings["kubernetes-account"] = listValue(flags.kubernetesAccount);
  if (flags.defaultLoadBalancer === false) settings["no-default-load-balancer"] = "true";
  for (const { key, roles, unit, default: byDefault } of settableLimits) {
    const value = flags.limits?.[key] ?? byDefault;
    // A limit that agents have too belongs to the machine.
    if (value !== byDefault && !roles.includes("agent"))
      settings[`limits.${key}`] = printQuantity(value, unit);
  }
  return { sharedSettings: settings };
}
