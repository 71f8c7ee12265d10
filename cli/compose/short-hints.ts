/** Writes the commands in a hint as a user types them in the folder of `project`, whose services are `names`. */
export function withShortNames(line: string, project: string, names: readonly string[]): string {
  // Indented lines quote the output of a task.
  if (line.startsWith(" ")) return line;
  return line.replaceAll(
    /swarm ((?:(?:service|task) [a-z-]+|backup (?:create|restore|files|drill))(?: --[a-z-]+)*) ([\w.-]*\w)/g,
    (whole, verb: string, name: string) =>
      names.includes(name) && name.startsWith(`${project}_`)
        ? `swarm ${verb.replace(/^service (logs|ps)$/, "$1")} ${name.slice(project.length + 1)}`
        : whole,
  );
}
