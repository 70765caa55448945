/** `heddle kubernetes`. */
import type { Command } from "commander";
import { dataDirOption, define, stored } from "./options.ts";

const nodeOption = ["--node <name>", "name of this node in Kubernetes"] as const;
const timeoutOption = ["--timeout <time>", "maximum time to wait"] as const;
const commands = () => import("../commands/kubernetes.ts");

export function defineKubernetes(program: Command): void {
  const kubernetes = define(
    program,
    "kubernetes",
    "steps that the pods of the Helm chart and the manifests run",
    "heddle kubernetes prepare-store --node cp1",
  );
  const step = (name: string, summary: string, flags: string) =>
    define(kubernetes, name, summary, `heddle kubernetes ${name} ${flags}`)
      .option("--namespace <name>", "namespace in which Heddle is installed", "kube-system")
      .option("--kubeconfig <file>", "credentials for the cluster (default: the pod's ServiceAccount)")
      .option("--json", "print JSON");
  stored(
    step(
      "prepare-store",
      "record the store in the cluster, and begin a recovery if it was replaced",
      "--node cp1",
    ),
  )
    .addOption(dataDirOption())
    .requiredOption(...nodeOption)
    .action(async (options) => (await commands()).prepare(options));
  step("begin-removal", "wait until Heddle is uninstalled and has stopped on a node", "--node worker1")
    .requiredOption(...nodeOption)
    .option(...timeoutOption, "1m")
    .action(async (options) => (await commands()).begin(options));
  step(
    "finish-removal",
    "wait until all nodes are clean, then delete the record of the store",
    "--timeout 10m",
  )
    .option(...timeoutOption, "4m")
    .action(async (options) => (await commands()).finish(options));
}
