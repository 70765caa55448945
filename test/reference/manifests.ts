/**
 * `npm run manifests`: writes the files of examples/kubernetes that follow from the chart and from the version of
 * package.json. test/long/chart.test.ts fails while one of them is outdated.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import manifest from "../../package.json" with { type: "json" };
import { run } from "../lab/command.ts";
import { installPrograms, programs } from "../lab/programs.ts";
import { projectRoot } from "../rules/source-files.ts";

export const examplesPath = join(projectRoot, "examples/kubernetes");
export const chartPath = join(examplesPath, "chart");

const origin = "# Generated from examples/kubernetes/chart by `npm run manifests`.";

/** The text of each file by its path below examples/kubernetes, in the order of their dependencies. */
export const generatedFiles: Readonly<Record<string, () => string>> = {
  "chart/Chart.yaml": () =>
    readFileSync(join(chartPath, "Chart.yaml"), "utf8").replace(
      /^(version|appVersion): .*$/gm,
      `$1: ${manifest.version}`,
    ),
  "heddle.yaml": () => `# Heddle as the pod network of a cluster: kubectl apply -f heddle.yaml
# Adapt the image, and pod-pool in the ConfigMap heddle-config. See docs/guides/kubernetes.md.
${origin}
${rendered("--no-hooks")}`,
  // In a folder of its own, so that `kubectl apply -f examples/kubernetes` does not apply it.
  "removal/heddle-removal.yaml":
    () => `# Disconnects all pods and deletes Heddle's state and data on all nodes. Adapt the image, then:
#   kubectl delete -f heddle.yaml
#   kubectl apply -f heddle-removal.yaml
#   kubectl -n kube-system wait job/heddle-removal --for=condition=complete --timeout=5m
#   kubectl delete -f heddle-removal.yaml
${origin}
${rendered("--show-only", "templates/removal.yaml")}`,
};

/** Omits what only Helm needs. */
function rendered(...flags: readonly string[]): string {
  const { helm } = programs("helm");
  return run([helm, "template", "heddle", chartPath, "--namespace", "kube-system", ...flags])
    .replace(/^ *annotations:\n(?: *helm\.sh\/.*\n)+/gm, "")
    .replace(/^(?:# Source: .*)?\n/gm, "");
}

if (import.meta.main) {
  installPrograms();
  for (const [path, text] of Object.entries(generatedFiles)) {
    writeFileSync(join(examplesPath, path), text());
    process.stdout.write(`wrote examples/kubernetes/${path}\n`);
  }
}
