/**
 * The command that a hint names for deploying a stack again. A stack is in Compose mode if `swarm up` has deployed it;
 * `swarm up` would read the files of any other stack differently.
 */
export function deployCommand(isInComposeMode: boolean): string {
  return isInComposeMode ? "swarm up" : "swarm stack deploy";
}
