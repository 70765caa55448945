/** `heddle policy`. */
import type { Command } from "commander";
import { asksFirst, define, remote } from "./options.ts";
import { defineSuggest } from "./policy-suggest.ts";
import { thenWait, waitOptions } from "./wait.ts";

export function definePolicy(program: Command): void {
  const policy = define(
    program,
    "policy",
    "manage network policies, firewall rules for containers in the format of Kubernetes' NetworkPolicy",
    "heddle policy apply policies.yaml",
    "heddle policy ls",
  );
  waitOptions(
    asksFirst(
      remote(
        define(
          policy,
          "apply",
          "create or replace network policies from NetworkPolicy manifests; no Kubernetes is needed",
          "heddle policy apply policies.yaml",
          "heddle policy apply --wait policies.yaml",
          "heddle policy apply --audit policies.yaml",
          "kubectl get networkpolicy --output yaml | heddle policy apply -",
          "helm template shop ./chart | heddle policy apply --network shop -",
        ),
      ),
    ),
  )
    .argument("<file...>", "YAML or JSON files, or - for standard input; objects of other kinds are skipped")
    .option(
      "--network <name>",
      "network for policies without a namespace; otherwise the namespace names the network (default: default)",
    )
    .option(
      "--audit",
      "do not enforce these policies; `heddle flows --audit` shows the connections that they would refuse",
    )
    .action((files, options) =>
      thenWait(options, async () => (await import("../commands/policy.ts")).apply(files, options)),
    );
  defineSuggest(policy);
  remote(
    define(policy, "ls", "list network policies, including those of Kubernetes clusters", "heddle policy ls"),
  ).action(async (options) => (await import("../commands/policy.ts")).list(options));
  remote(
    define(
      policy,
      "show",
      "explain a policy, show its containers and refused packets, and print it as YAML for `heddle policy apply`",
      "heddle policy show db-access",
      "heddle policy show shop/db-access > policy.yaml",
      "heddle policy show prod:shop/db-access",
    ),
  )
    .argument(
      "<name>",
      "NETWORK/NAME; NAME alone for the network `default`; CLUSTER:NAMESPACE/NAME for a policy from Kubernetes",
    )
    .action(async (name, options) => (await import("../commands/policy-show.ts")).show(name, options));
  waitOptions(
    asksFirst(
      remote(
        define(
          policy,
          "rm",
          "delete policies by name, or those of the files that `heddle policy apply` took, in one change",
          "heddle policy rm db-access",
          "heddle policy rm shop/db-access",
          "heddle policy rm --wait policies.yaml",
          "helm template shop ./chart | heddle policy rm --network shop -",
          "heddle policy rm 'prod:*'",
        ),
      ),
    ),
  )
    .argument(
      "<name-or-file...>",
      "NETWORK/NAME or NAME; a YAML or JSON file, or - for standard input; CLUSTER:* for all policies of a Kubernetes cluster that has left the fabric",
    )
    .option(
      "--network <name>",
      "network for names without one, and for policies without a namespace (default: default)",
    )
    .addHelpText(
      "after",
      `
An argument that names both a policy and a file means the policy; write ./NAME for the file. A policy of a file that
no longer exists is reported, and is no error. With --json, the output is {"removed": [...], "absent": [...]}, but
{"removed": NAME} for a single name.

Exit status: 0; 4 if an argument is neither a policy nor a file, in which case nothing is deleted.`,
    )
    .action((operands, options) =>
      thenWait(options, async () => (await import("../commands/policy-rm.ts")).remove(operands, options)),
    );
}
