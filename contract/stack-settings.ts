/** The labels for sites and backups, which can be set on a service of a stack without being in its files. */

/**
 * Holds a copy of `skep.https` if that came from the command line. Unless the stack is in Compose mode (the rules of
 * `swarm up`), a deployment preserves only the sites in this label.
 */
export const GIVEN_SITES_LABEL = "com.docker.stack.https";

export const isSiteLabel = (label: string): boolean => /^skep\.https(\.|$)/.test(label);
export const isBackupLabel = (label: string): boolean => label.startsWith("skep.backup.");
export const isSetting = (label: string): boolean => isSiteLabel(label) || isBackupLabel(label);
