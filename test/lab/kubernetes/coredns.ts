/** The cluster's DNS, under the names that kubeadm gives to its objects. */
import { corednsImage } from "./images.ts";

export const dnsAddress = "10.96.0.10";

/** `serverBlocks` are added to the Corefile. */
export function corednsObjects(serverBlocks: string): object[] {
  const metadata = { name: "coredns", namespace: "kube-system" };
  const labels = { "k8s-app": "kube-dns" };
  const rbac = "rbac.authorization.k8s.io";
  const verbs = ["list", "watch"];
  const corefile = `.:53 {
    errors
    ready
    kubernetes cluster.local in-addr.arpa ip6.arpa
}
${serverBlocks}`;
  const container = {
    name: "coredns",
    image: corednsImage,
    args: ["-conf", "/etc/coredns/Corefile"],
    readinessProbe: { httpGet: { path: "/ready", port: 8181 }, periodSeconds: 1, timeoutSeconds: 10 },
    volumeMounts: [{ name: "config", mountPath: "/etc/coredns" }],
  };
  const pod = {
    serviceAccountName: "coredns",
    dnsPolicy: "Default",
    terminationGracePeriodSeconds: 1,
    containers: [container],
    volumes: [{ name: "config", configMap: { name: "coredns" } }],
  };
  return [
    { apiVersion: "v1", kind: "ServiceAccount", metadata },
    {
      apiVersion: `${rbac}/v1`,
      kind: "ClusterRole",
      metadata: { name: "system:coredns" },
      rules: [
        { apiGroups: [""], resources: ["services", "pods", "namespaces", "nodes"], verbs },
        { apiGroups: ["discovery.k8s.io"], resources: ["endpointslices"], verbs },
      ],
    },
    {
      apiVersion: `${rbac}/v1`,
      kind: "ClusterRoleBinding",
      metadata: { name: "system:coredns" },
      roleRef: { apiGroup: rbac, kind: "ClusterRole", name: "system:coredns" },
      subjects: [{ kind: "ServiceAccount", ...metadata }],
    },
    { apiVersion: "v1", kind: "ConfigMap", metadata, data: { Corefile: corefile } },
    {
      apiVersion: "apps/v1",
      kind: "Deployment",
      metadata,
      spec: { selector: { matchLabels: labels }, template: { metadata: { labels }, spec: pod } },
    },
    {
      apiVersion: "v1",
      kind: "Service",
      metadata: { ...metadata, name: "kube-dns" },
      spec: {
        clusterIP: dnsAddress,
        selector: labels,
        ports: ["UDP", "TCP"].map((protocol) => ({ name: protocol.toLowerCase(), port: 53, protocol })),
      },
    },
  ];
}
