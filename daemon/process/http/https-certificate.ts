/**
 * The HTTPS certificate of this process, and the authorities that verify its clients. The operator's files are used if
 * configured, otherwise a certificate of the fabric's authority. Both may change at any time; existing connections stay
 * open.
 */
import type { CertificateSource, ServingCertificate } from "../../../api/index.ts";
import { PemFiles } from "../../../api/index.ts";
import { systemClock } from "../../../base/clock/index.ts";
import { detach } from "../../../base/defects/index.ts";
import { FabricError } from "../../../base/errors/index.ts";
import { ServingCertificateRenewal } from "../../../control/index.ts";
import type { HttpsOptions, ProcessOptions } from "../options.ts";
import type { Teardown } from "../teardown.ts";
import type { FabricIssuer } from "./fabric-issuer.ts";

interface Part {
  readonly current: Partial<ServingCertificate> | undefined;
  onChange(listener: () => void): () => void;
}

/** @throws DAEMON_TLS_FAILED, DAEMON_OPTION_INVALID if there is neither a file nor an authority */
export async function openHttpsCertificate(
  { certFile, keyFile, clientCaFile }: HttpsOptions,
  fabric: FabricIssuer | undefined,
  { log }: Pick<ProcessOptions, "log">,
  teardown: Teardown,
): Promise<CertificateSource> {
  const parts: Part[] = [];
  const hasOwn = certFile !== undefined && keyFile !== undefined;
  if (hasOwn || clientCaFile !== undefined) {
    const paths = {
      ...(hasOwn && { cert: certFile, key: keyFile }),
      ...(clientCaFile !== undefined && { clientAuthority: clientCaFile }),
    };
    const files = new PemFiles(paths, systemClock, (error) =>
      log.error({ error }, "HTTPS certificate files are invalid; the previous ones stay in use"),
    );
    const reload = () => files.reload();
    process.on("SIGHUP", reload);
    teardown.add("files of HTTPS", () => {
      process.off("SIGHUP", reload);
      files.close();
    });
    parts.push(files);
  }
  if (!hasOwn) {
    if (!fabric) throw withoutAuthority();
    const renewal = await ServingCertificateRenewal.open({
      ...fabric,
      onFailure: (error) => log.warn({ error }, "get a certificate for HTTPS; retrying"),
    });
    const stop = fabric.onAuthority(() => detach("renew the HTTPS certificate", renewal.renew()));
    teardown.add("certificate of HTTPS", () => {
      stop();
      renewal.close();
    });
    parts.push(renewal);
  }
  return together(parts);
}

function together(parts: readonly Part[]): CertificateSource {
  return {
    follow: (apply) => {
      const now = () => {
        const { cert, key, ...rest } = Object.assign(
          {},
          ...parts.map(({ current }) => current),
        ) as Partial<ServingCertificate>;
        if (cert !== undefined && key !== undefined) apply({ cert, key, ...rest });
      };
      const stops = parts.map((part) => part.onChange(now));
      now();
      return () => {
        for (const stop of stops) stop();
      };
    },
  };
}

function withoutAuthority(): FabricError {
  return new FabricError(
    "DAEMON_OPTION_INVALID",
    "serve --https: an agent with --insecure or a server socket has no certificate authority; add --https-cert and --https-key",
  );
}
