/** `name` as Compose spells it in the names of volumes. */
export const projectName = (name: string): string =>
  name.toLowerCase().replaceAll(/^[^a-z\d]+|[^\w-]/g, "");
