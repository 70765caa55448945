/**
 * The DNS settings for a container of podman, which appends the host's name servers and search domains to those of a CNI
 * result.
 * musl asks all servers at once, so the result lists Heddle three times: musl and glibc use only the first three.
 *
 * Source: addResolvConf in podman's libpod/container_internal_common.go.
 */

/** musl and glibc ignore the name servers after the third (MAXNS in resolv.conf(5)). */
const serversMax = 3;
const dnsLabel = /^[\w-]{1,63}$/;

/** Returns the domain of a network's containers, if its name allows one. */
export function searchDomains(network: string): readonly string[] {
  return dnsLabel.test(network) ? [`${network}.docker.heddle`] : [];
}

export function podmanDns(server: string, network: string) {
  const search = searchDomains(network);
  return {
    // musl asks all servers at once and takes the first answer, so the host's servers must get no place.
    nameservers: Array.from({ length: serversMax }, () => server),
    // A container's name must be found before a wildcard record in a domain of the host.
    ...(search.length > 0 && { search }),
  };
}
