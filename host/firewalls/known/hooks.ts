/** The hooks of netfilter that cached packets skip: those of their links, of a forwarded flow, and of VXLAN's outer packets. */
export const linkHooks = ["ingress", "egress"];
export const flowHooks = ["prerouting", "forward", "postrouting", ...linkHooks];
export const tunnelHooks = ["prerouting", "input", "output", "postrouting", ...linkHooks];
