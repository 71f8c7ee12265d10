import { isIP } from "node:net";

/** Whether a certificate can be issued for this DNS name or IP address. */
export function isHostName(name: string): boolean {
  if (isIP(name)) return !name.includes("%");
  return name.length <= 253 && /^\w[\w-]{0,62}(?:\.\w[\w-]{0,62})*$/.test(name);
}
