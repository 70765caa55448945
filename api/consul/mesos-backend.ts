/** Interface for the routes of Mesos-DNS's HTTP API. The daemon implements it with the directory of `dns`. */
export interface MesosBackend {
  readonly domain: string;
  hosts(name: string): Promise<readonly object[]>;
  services(name: string): Promise<readonly object[]>;
  /** @throws DNS_TOO_MANY_TASKS */
  enumerate(): Promise<object>;
}
