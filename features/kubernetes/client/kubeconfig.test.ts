import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as fc from "fast-check";
import { afterAll, expect, test } from "vitest";
import { stringify } from "yaml";
import { isFabricError } from "../../../base/errors/index.ts";
import { kubeconfigCredentials } from "./kubeconfig.ts";

const directory = mkdtempSync(join(tmpdir(), "heddle-kubeconfig-"));
afterAll(() => rmSync(directory, { recursive: true }));

const server = "https://192.0.2.10:6443";
const pem = (label: string) => `-----BEGIN ${label}-----\nAA==\n-----END ${label}-----\n`;

function config(user: object, cluster: object = {}) {
  return {
    "current-context": "default",
    contexts: [{ name: "default", context: { cluster: "c", user: "u" } }],
    clusters: [{ name: "c", cluster: { server, ...cluster } }],
    users: [{ name: "u", user }],
  };
}

function open(file: unknown) {
  const path = join(directory, "config");
  writeFileSync(path, stringify(file));
  return kubeconfigCredentials("prod", path);
}

test("reads inline certificates, as kubeadm and k3s write them", () => {
  const user = { "client-certificate-data": btoa(pem("CERTIFICATE")), "client-key-data": btoa(pem("KEY")) };
  expect(open(config(user, { "certificate-authority-data": btoa(pem("CA")) }))()).toEqual({
    server,
    authority: pem("CA"),
    cert: pem("CERTIFICATE"),
    key: pem("KEY"),
  });
});

test("finds files beside the kubeconfig, and reads them again for each request", () => {
  writeFileSync(join(directory, "ca.pem"), pem("CERTIFICATE"));
  const cluster = {
    server: `${server}/k8s/c-1/`,
    "certificate-authority": "ca.pem",
    "tls-server-name": "api",
  };
  const read = open(config({ tokenFile: "token", token: "outdated" }, cluster));
  for (const token of ["first", "second"]) {
    writeFileSync(join(directory, "token"), `${token}\n`);
    expect(read()).toEqual({
      server: `${server}/k8s/c-1`,
      serverName: "api",
      authority: pem("CERTIFICATE"),
      token,
    });
  }
  open(config({ token: "replaced" }));
  expect(read().token).toBe("replaced");
});

test("prefers the context with the cluster's name to the current one", () => {
  const file = config({ exec: { command: "aws" } });
  file.contexts.push({ name: "prod", context: { cluster: "c", user: "robot" } });
  file.users.push({ name: "robot", user: { token: "t" } });
  expect(open(file)().token).toBe("t");
});

test.each([
  [config({ exec: { command: "aws" } }), "exec is not supported; use the token of a ServiceAccount"],
  [config({ "auth-provider": { name: "oidc" } }), "auth-provider is not supported"],
  [config({ token: "t", as: "admin" }), "as is not supported"],
  [config({ token: "t" }, { "insecure-skip-tls-verify": true }), "insecure-skip-tls-verify is not supported"],
  [config({ token: "t" }, { "proxy-url": "socks5://192.0.2.1" }), "proxy-url is not supported"],
  [config({ token: "t" }, { server: "http://192.0.2.10" }), "server is not an HTTPS URL"],
  [config({ token: "t" }, { "certificate-authority-data": "DATA+OMITTED" }), "is not PEM in base64"],
  [config({ token: "two\nlines" }), "more than one line"],
  [config({ "client-key-data": btoa(pem("KEY")) }), "belong together"],
  [config({}), "the user has no credentials"],
  [{ ...config({}), "current-context": "gone" }, 'the file has no context "gone"'],
  ["a token", "the file has no contexts"],
])("refuses what it cannot follow: %#", (file, message) => {
  expect(open(file)).toThrow(message);
});

test("any settings give credentials or an error with a code", async () => {
  const key = fc.constantFrom(
    "server",
    "token",
    "client-key-data",
    "client-certificate-data",
    "tls-server-name",
  );
  const settings = fc.dictionary(key, fc.oneof(fc.string(), fc.constantFrom(server, null, 1, true, [], {})));
  await fc.assert(
    fc.property(settings, settings, (user, cluster) => {
      try {
        return open(config(user, cluster))().server.startsWith("https://");
      } catch (error) {
        return isFabricError(error);
      }
    }),
    { numRuns: 50 },
  );
});
