/**
 * The trust of every TLS client of a foreign server. A configured authority may be an intermediate one, as in Go's
 * programs; Node would insist on a root.
 *
 * Without a configured authority, those of the host are added. Node trusts only its built-in list, so a certificate signed by a
 * company's own authority fails although curl accepts it. Node's `--use-system-ca` costs every process 30 ms of CPU at startup.
 * Here only the first TLS client pays. Node reads the host's list once per process.
 */

let isHostTrusted = false;

export interface TlsTrust {
  readonly ca?: string | Buffer;
  readonly allowPartialTrustChain?: true;
}

/**
 * Returns the options of node:tls that verify a server.
 * @param authority PEM; default: the authorities of the host
 */
export function tlsTrust(authority?: string | Buffer): TlsTrust {
  if (authority !== undefined) return { ca: authority, allowPartialTrustChain: true };
  if (!isHostTrusted) {
    // Loaded on demand because most commands need no TLS.
    const { getCACertificates, setDefaultCACertificates } = process.getBuiltinModule("node:tls");
    setDefaultCACertificates([...getCACertificates("default"), ...getCACertificates("system")]);
    isHostTrusted = true;
  }
  return {};
}
