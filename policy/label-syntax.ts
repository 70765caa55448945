/**
 * Kubernetes' syntax of labels. Labels of networks must follow it. Labels of containers need not, because Docker allows any
 * text, so a selector with another syntax only gets a warning.
 *
 * Source: https://kubernetes.io/docs/concepts/overview/working-with-objects/labels/#syntax-and-character-set
 */
const word = /^[A-Za-z0-9]([\w.-]{0,61}[A-Za-z0-9])?$/;
const domain = /^[a-z0-9]([a-z0-9.-]{0,251}[a-z0-9])?$/;

export const labelSyntax = "up to 63 letters, digits, dots, hyphens and underscores";

/** A name, optionally after a domain and a slash. */
export function isLabelKey(text: string): boolean {
  const slash = text.indexOf("/");
  return word.test(text.slice(slash + 1)) && (slash < 0 || domain.test(text.slice(0, slash)));
}

export function isLabelValue(text: string): boolean {
  return text === "" || word.test(text);
}
