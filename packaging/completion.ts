/**
 * Completion for bash, zsh and fish, generated from the command definitions. Each script finds the command
 * named by the words before the cursor, then offers its subcommands, its options, or the choices of the
 * preceding option. Otherwise it offers file names.
 *
 * `@bomb.sh/tab` turns file names off for every argument and option, as in `heddle policy apply FILE`. It also adds a command to
 * the program, and runs that at each Tab, which takes nearly three starts of Node. These scripts start no process.
 */
import { type DescribedCommand, withSubcommands } from "./described-command.ts";

interface Place {
  readonly name: string;
  readonly commands: readonly (readonly [name: string, description: string])[];
  readonly options: readonly (readonly [flag: string, description: string])[];
  readonly choices: readonly (readonly [flag: string, values: readonly string[]])[];
}

function placesOf(program: DescribedCommand): readonly Place[] {
  return withSubcommands(program).map(({ name, subcommands, options }) => ({
    name,
    commands: subcommands.map((each) => [each.name.slice(name.length + 1), each.description]),
    options: options.map(({ flag, description }) => [flag, description]),
    choices: options.flatMap(({ flag, choices }) => (choices.length > 0 ? [[flag, choices] as const] : [])),
  }));
}

export function bashCompletion(program: DescribedCommand): string {
  const places = placesOf(program);
  const cases = places.flatMap(({ name, commands, options, choices }) => [
    `    '${name}')`,
    `      commands='${namesOf(commands)}'`,
    `      options='${namesOf(options)}'`,
    ...choices.map(([flag, values]) => `      [[ $previous == ${flag} ]] && choices='${values.join(" ")}'`),
    "      ;;",
  ]);
  return `# bash completion for heddle
_heddle() {
  local word=\${COMP_WORDS[COMP_CWORD]} previous=\${COMP_WORDS[COMP_CWORD - 1]}
  local at=heddle commands='' options='' choices='' i
  for ((i = 1; i < COMP_CWORD; i++)); do
    case "$at \${COMP_WORDS[i]}" in
      ${patternsOf(places)}) at="$at \${COMP_WORDS[i]}" ;;
    esac
  done
  case $at in
${cases.join("\n")}
  esac
  if [[ -n $choices ]]; then
    COMPREPLY=($(compgen -W "$choices" -- "$word"))
  elif [[ $word == -* ]]; then
    COMPREPLY=($(compgen -W "$options" -- "$word"))
  else
    COMPREPLY=($(compgen -W "$commands" -- "$word"))
  fi
}
complete -o default -F _heddle heddle
`;
}

export function zshCompletion(program: DescribedCommand): string {
  const places = placesOf(program);
  const described = ([name, text]: readonly [string, string]) =>
    zshQuoted(`${name.replaceAll(":", "\\:")}:${text}`);
  const cases = places.flatMap(({ name, commands, options, choices }) => [
    `    ('${name}')`,
    `      commands=(${commands.map(described).join(" ")})`,
    `      options=(${options.map(described).join(" ")})`,
    ...choices.map(
      ([flag, values]) => `      [[ $words[CURRENT-1] == ${flag} ]] && choices=(${values.join(" ")})`,
    ),
    "      ;;",
  ]);
  return `#compdef heddle
_heddle() {
  local at=heddle word
  local -a commands options choices
  for word in "\${(@)words[2,CURRENT-1]}"; do
    case "$at $word" in
      (${patternsOf(places)}) at="$at $word" ;;
    esac
  done
  case $at in
${cases.join("\n")}
  esac
  if (( $#choices )); then
    compadd -- $choices
  elif [[ $words[CURRENT] == -* ]]; then
    _describe -o option options
  elif (( $#commands )); then
    _describe command commands
  else
    _files
  fi
}
if [[ $funcstack[1] == _heddle ]]; then _heddle "$@"; else compdef _heddle heddle; fi
`;
}

export function fishCompletion(program: DescribedCommand): string {
  const places = placesOf(program);
  const known = places.slice(1).map(({ name }) => `'${name}'`);
  const lines = places.flatMap(({ name, commands, options, choices }) => {
    const here = `complete -c heddle -n "__heddle_at '${name}'"`;
    const valued = new Map(choices);
    return [
      ...commands.map(([command, text]) => `${here} -f -a ${command} -d ${fishQuoted(text)}`),
      ...options.map(([flag, text]) => {
        const values = valued.get(flag);
        const value = values ? ` -x -a '${values.join(" ")}'` : "";
        return `${here} -l ${flag.replace(/^--/, "")}${value} -d ${fishQuoted(text)}`;
      }),
    ];
  });
  return `# fish completion for heddle
function __heddle_at
    set -l at heddle
    for word in (commandline -opc)[2..-1]
        if contains -- "$at $word" ${known.join(" ")}
            set at "$at $word"
        end
    end
    test "$at" = "$argv[1]"
end
${lines.join("\n")}
`;
}

function namesOf(rows: readonly (readonly [string, string])[]): string {
  return rows.map(([name]) => name).join(" ");
}

/** Every command but the program itself, as alternatives of a shell's \`case\`. */
function patternsOf(places: readonly Place[]): string {
  return places
    .slice(1)
    .map(({ name }) => `'${name}'`)
    .join(" | ");
}

function zshQuoted(text: string): string {
  return `'${text.replaceAll("'", "'\\''")}'`;
}

function fishQuoted(text: string): string {
  return `'${text.replaceAll("\\", "\\\\").replaceAll("'", "\\'")}'`;
}
