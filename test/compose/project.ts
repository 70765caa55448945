/** A Compose project as `docker compose config` prints it, with the attributes that the comparison reads. */

export interface Service {
  readonly [attribute: string]: unknown;
  readonly image?: string;
  readonly command?: readonly string[] | null;
  readonly container_name?: string;
  readonly hostname?: string;
  readonly domainname?: string;
  readonly labels?: Readonly<Record<string, string>>;
  readonly networks?: Readonly<Record<string, { readonly aliases?: readonly string[] } | null>>;
  readonly network_mode?: string;
  readonly links?: readonly string[];
  readonly external_links?: readonly string[];
  readonly extra_hosts?: readonly string[];
  readonly expose?: readonly string[];
  readonly ports?: readonly Port[];
  readonly profiles?: readonly string[];
  readonly depends_on?: Readonly<Record<string, object>>;
  readonly scale?: number;
  readonly deploy?: { readonly replicas?: number };
}

export interface Port {
  readonly target: number;
  readonly published?: string;
  readonly host_ip?: string;
  readonly protocol?: string;
}

export interface Network {
  readonly [attribute: string]: unknown;
  readonly name: string;
  readonly driver?: string;
  readonly driver_opts?: Readonly<Record<string, unknown>>;
  readonly external?: boolean;
  readonly internal?: boolean;
  readonly enable_ipv6?: boolean;
  readonly ipam?: { readonly config?: readonly { readonly subnet: string; readonly gateway?: string }[] };
}

export interface Project {
  readonly name: string;
  readonly services: Readonly<Record<string, Service>>;
  readonly networks: Readonly<Record<string, Network>>;
}
