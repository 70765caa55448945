/** `heddle policy show NAME`: a policy in words and as YAML. The words are comments, so `heddle policy apply` takes the whole output. */
import { FabricError } from "../../base/errors/index.ts";
import { printable } from "../../base/files/index.ts";
import { type KubernetesPolicy, loadPolicyWriter, policyOf, policyWarnings } from "../../policy/index.ts";
import { connect } from "../connection.ts";
import type { RemoteOptions } from "../options.ts";
import { print } from "../print.ts";
import { nameOf, policiesPath, qualified, warn } from "./policy.ts";

export async function show(given: string, options: RemoteOptions): Promise<void> {
  const client = connect(options);
  const policies = await client.json<readonly KubernetesPolicy[]>("GET", policiesPath);
  const name = qualified(given);
  const policy = policies.find((each) => nameOf(each) === name);
  if (!policy) {
    const other = policies.find(({ metadata }) => metadata.name === given);
    const advice = other ? `did you mean ${nameOf(other)}?` : "`heddle policy ls` lists them";
    throw new FabricError(
      "POLICY_NOT_FOUND",
      `show policy ${JSON.stringify(name)}: no such policy; ${advice}`,
    );
  }
  warn(policyWarnings(policy, await client.networks()));
  const { policyWords, policyYaml } = await loadPolicyWriter();
  const words = policyWords(policyOf(policy));
  print(options, { policy, ...words }, () =>
    [
      ...comment("policy", [name]),
      ...comment("selects", [words.selects]),
      ...comment("ingress", words.ingress),
      ...comment("egress", words.egress),
      policyYaml(policy).trimEnd(),
    ].join("\n"),
  );
}

function comment(label: string, lines: readonly string[]): readonly string[] {
  return lines.map((line, at) => `# ${(at === 0 ? label : "").padEnd(9)}${printable(line)}`);
}
