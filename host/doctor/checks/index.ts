/** All checks, in the order in which problems are shown: the most fundamental ones first. */
import type { Check } from "../check.ts";
import { addressRange } from "./address-range.ts";
import { clock } from "./clock.ts";
import { cniOrder } from "./cni-order.ts";
import { containerProbes, routingRule } from "./container-probes.ts";
import { disk } from "./disk.ts";
import { engineDns } from "./engine-dns.ts";
import { firewall } from "./firewall.ts";
import { ipsec } from "./ipsec.ts";
import { kernelModules } from "./kernel-modules.ts";
import { nameLoop } from "./name-loop.ts";
import { dnsRedirect, masquerade } from "./nat-rules.ts";
import { nftProgram } from "./nft-program.ts";
import { openFiles } from "./open-files.ts";
import { ports } from "./ports.ts";

/** The type of the facts is private to a check: `read` returns what `judge` takes. */
// biome-ignore lint/suspicious/noExplicitAny: no other type takes a check of any facts
export const checks: readonly Check<any>[] = [
  nftProgram,
  kernelModules,
  disk,
  openFiles,
  clock,
  routingRule,
  ipsec,
  addressRange,
  firewall,
  dnsRedirect,
  masquerade,
  ports,
  nameLoop,
  engineDns,
  cniOrder,
  containerProbes,
];
