/** The command that a hint names for deploying a stack again. Outside Compose mode, `swarm up` would read its files differently. */
export function deployCommand(isInComposeMode: boolean): string {
  return isInComposeMode ? "swarm up" : "swarm stack deploy";
}
