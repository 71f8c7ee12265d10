/** Names that are looked for when none is given, in the order of the Compose specification. */
export const FILE_NAMES: readonly string[] = [
  "compose.yaml",
  "compose.yml",
  "docker-compose.yaml",
  "docker-compose.yml",
];
