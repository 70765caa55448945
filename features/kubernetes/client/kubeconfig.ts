/**
 * Reads a kubeconfig. The context with the cluster's name is used if there is one, so that one file can serve several
 * clusters; otherwise the current context. A setting that Heddle cannot follow is refused, never ignored.
 *
 * Source: https://kubernetes.io/docs/reference/config-api/kubeconfig.v1/
 */
import { dirname, resolve } from "node:path";
import * as yaml from "yaml";
import * as z from "zod";
import { FabricError } from "../../../base/errors/index.ts";
import { oneValue, parseYaml, readPem, readText, readValue } from "../../../base/files/index.ts";
import type { CredentialSource, Credentials } from "./credentials.ts";

type Settings = Readonly<Record<string, unknown>>;
type Fail = (why: string) => FabricError;

const settings = z.record(z.string(), z.unknown()).nullish();
const entries = z
  .array(z.object({ name: z.string(), cluster: settings, user: settings, context: settings }))
  .nullish();
const fileShape = z.object({
  clusters: entries,
  users: entries,
  contexts: entries,
  "current-context": z.string().nullish(),
});

const useToken = "use the token of a ServiceAccount, or a client certificate";
/** Settings of clusters and users that Heddle lacks, each with the alternative. */
const unsupported: Readonly<Record<string, string>> = {
  exec: useToken,
  "auth-provider": useToken,
  username: useToken,
  as: "use the credentials of that user",
  "as-groups": "use the credentials of a member",
  "proxy-url": "use an address that this host reaches directly",
  "insecure-skip-tls-verify": "set certificate-authority, and tls-server-name if the name differs",
};

export function kubeconfigCredentials(cluster: string, path: string): CredentialSource {
  const fail: Fail = (why) =>
    new FabricError("KUBERNETES_CONFIG_INVALID", `read kubeconfig ${path}: ${why}`, { details: { path } });
  let parsed: { readonly text: string; readonly chosen: Settings } | undefined;
  return () => {
    const text = readText("kubeconfig", path);
    if (parsed?.text !== text) parsed = { text, chosen: chosenSettings(text, cluster, fail) };
    return credentialsOf(parsed.chosen, dirname(path), fail);
  };
}

/** Returns the settings of the context's cluster and user together. */
function chosenSettings(text: string, cluster: string, fail: Fail): Settings {
  const [document] = parseYaml(yaml, text, { fail: (line, why) => fail(`line ${line}: ${why}`) });
  const file = fileShape.safeParse(document?.value()).data;
  if (!file?.contexts?.length) throw fail("the file has no contexts; use a file that kubectl accepts");
  const find = (kind: "cluster" | "user" | "context", name: unknown): Settings => {
    const entry = file[`${kind}s`]?.find((each) => each.name === name);
    if (!entry) throw fail(`the file has no ${kind} ${JSON.stringify(name ?? "")}; correct the name`);
    return entry[kind] ?? {};
  };
  const names = file.contexts.map(({ name }) => name);
  const only = names.length === 1 ? names[0] : undefined;
  const name = names.includes(cluster) ? cluster : file["current-context"] || only;
  if (name === undefined) throw fail(`no context is chosen; set current-context, or name one "${cluster}"`);
  const context = find("context", name);
  const chosen = { ...find("cluster", context["cluster"]), ...find("user", context["user"]) };
  for (const [key, instead] of Object.entries(unsupported))
    if (chosen[key]) throw fail(`${key} is not supported; ${instead}`);
  return chosen;
}

function credentialsOf(chosen: Settings, directory: string, fail: Fail): Credentials {
  const text = (key: string) => {
    const value = chosen[key] ?? "";
    if (typeof value !== "string") throw fail(`${key} is not text; put the value in quotes`);
    return value.trim() || undefined;
  };
  const pem = (key: string, kind: "certificate" | "key") => {
    const data = text(`${key}-data`);
    const file = text(key);
    if (data === undefined) return file && readPem(key, resolve(directory, file), kind);
    const decoded = Buffer.from(data, "base64").toString();
    if (!decoded.includes("-----BEGIN ")) throw fail(`${key}-data is not PEM in base64; copy it again`);
    return decoded;
  };
  const server = text("server") ?? "";
  if (!server.startsWith("https://") || !URL.canParse(server))
    throw fail("server is not an HTTPS URL; use the form https://192.0.2.10:6443");
  const tokenFile = text("tokenFile");
  const inline = text("token");
  const token = tokenFile
    ? readValue("tokenFile", resolve(directory, tokenFile))
    : inline && oneValue("the token of the kubeconfig", inline);
  const cert = pem("client-certificate", "certificate");
  const key = pem("client-key", "key");
  if ((cert === undefined) !== (key === undefined))
    throw fail("client-certificate and client-key belong together; set both");
  if (token === undefined && cert === undefined) throw fail(`the user has no credentials; ${useToken}`);
  return {
    server: server.replace(/\/+$/, ""),
    serverName: text("tls-server-name"),
    authority: pem("certificate-authority", "certificate"),
    token,
    cert,
    key,
  };
}
