/**
 * The address of an API server and the credentials for it, from a kubeconfig or from the pod's ServiceAccount. The files are
 * read for each request, because kubelet replaces tokens and operators renew certificates while the process runs.
 */
import { isIPv6 } from "node:net";
import { FabricError } from "../../../base/errors/index.ts";
import { readPem, readValue } from "../../../base/files/index.ts";

export interface Credentials {
  /** An HTTPS URL without a final slash. It may have a path. */
  readonly server: string;
  /** The name to expect in the server's certificate, instead of the URL's host. */
  readonly serverName?: string | undefined;
  /** PEM. Default: the authorities of the host. */
  readonly authority?: string | undefined;
  readonly token?: string | undefined;
  /** PEM, both or none. */
  readonly cert?: string | undefined;
  readonly key?: string | undefined;
}

/** @throws KUBERNETES_CONFIG_INVALID, FILES_READ_FAILED */
export type CredentialSource = () => Credentials;

const accountDirectory = "/var/run/secrets/kubernetes.io/serviceaccount";

export function podCredentials(cluster: string): CredentialSource {
  return () => {
    const { KUBERNETES_SERVICE_HOST: host, KUBERNETES_SERVICE_PORT: port = "443" } = process.env;
    if (!host)
      throw new FabricError(
        "KUBERNETES_CONFIG_INVALID",
        `read --kubernetes ${cluster}: this process does not run in a pod; use --kubernetes ${cluster}=KUBECONFIG`,
      );
    return {
      server: `https://${isIPv6(host) ? `[${host}]` : host}:${port}`,
      authority: readPem("the cluster's authority", `${accountDirectory}/ca.crt`, "certificate"),
      token: readValue("the pod's token", `${accountDirectory}/token`),
    };
  };
}
