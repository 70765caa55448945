/** The certificate authority of a Kubernetes cluster, and kubeconfig files with its certificates inside, as kubeadm writes them. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { stringify } from "yaml";
import { run } from "../command.ts";

export interface KeyPair {
  readonly certificateFile: string;
  readonly keyFile: string;
}

/** The `user` of a kubeconfig. */
export type Credentials = Readonly<Record<string, string>>;

export class Authority {
  readonly own: KeyPair;
  readonly #directory: string;

  constructor(directory: string) {
    this.#directory = directory;
    this.own = this.#create("ca", "/CN=kubernetes", []);
  }

  /** `alternativeNames` are in OpenSSL's notation, such as `IP:127.0.0.1`. */
  issue(name: string, subject: string, alternativeNames: readonly string[] = []): KeyPair {
    const signer = ["-CA", this.own.certificateFile, "-CAkey", this.own.keyFile];
    const extensions = ["basicConstraints=critical,CA:FALSE"];
    if (alternativeNames.length > 0) extensions.push(`subjectAltName=${alternativeNames.join(",")}`);
    return this.#create(name, subject, [...signer, ...extensions.flatMap((each) => ["-addext", each])]);
  }

  /** Writes a kubeconfig and returns its path. */
  kubeconfig(name: string, server: string, user: Credentials): string {
    const file = join(this.#directory, `${name}.conf`);
    const cluster = { server, "certificate-authority-data": base64Of(this.own.certificateFile) };
    const config = {
      apiVersion: "v1",
      kind: "Config",
      "current-context": "lab",
      contexts: [{ name: "lab", context: { cluster: "lab", user: name } }],
      clusters: [{ name: "lab", cluster }],
      users: [{ name, user }],
    };
    writeFileSync(file, stringify(config, { lineWidth: 0 }), { mode: 0o600 });
    return file;
  }

  #create(name: string, subject: string, options: readonly string[]): KeyPair {
    const certificateFile = join(this.#directory, `${name}.crt`);
    const keyFile = join(this.#directory, `${name}.key`);
    const key = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout", keyFile];
    run(["openssl", "req", "-x509", ...key, "-subj", subject, "-out", certificateFile, ...options]);
    return { certificateFile, keyFile };
  }
}

export function credentialsOf({ certificateFile, keyFile }: KeyPair): Credentials {
  return { "client-certificate-data": base64Of(certificateFile), "client-key-data": base64Of(keyFile) };
}

function base64Of(file: string): string {
  return readFileSync(file, "base64");
}
