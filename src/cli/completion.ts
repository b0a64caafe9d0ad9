// Shell completion scripts. They are static and never run the CLI, so a cluster that is down cannot
// hang the shell.

import { optionName } from './definition.ts';
import { GLOBAL_OPTIONS } from './parameters.ts';
import type { Definition } from './session.ts';

/**
 * Maps each context to the words that may come next. A context is the command so far, optionally
 * followed by an option that takes a value.
 */
function wordsByContext(commands: readonly Definition[]): [place: string, words: string][] {
  const contexts = new Map<string, readonly string[]>();
  const add = (context: string, words: readonly string[]) =>
    contexts.set(context, [...(contexts.get(context) ?? []), ...words]);
  for (const { name, args = {}, options = {} } of commands) {
    let context = 'assent';
    for (const word of name.split(' ')) {
      add(context, [word]);
      context += ` ${word}`;
    }
    add(context, [
      ...Object.values(args).flatMap(({ choices = [] }) => choices),
      ...Object.keys(options).map(optionName),
    ]);
    for (const [key, { choices }] of Object.entries(options)) {
      if (choices !== undefined) add(`${context} ${optionName(key)}`, choices);
    }
  }
  return [...contexts].map(([context, words]) => [context, [...new Set(words)].join(' ')]);
}

export function completionScript(
  shell: 'bash' | 'zsh' | 'fish',
  commands: readonly Definition[],
): string {
  const contexts = wordsByContext(commands);
  const globals = [...Object.keys(GLOBAL_OPTIONS).map(optionName), '--help'].join(' ');
  if (shell === 'fish') return forFish(contexts, globals);
  const shared = `_assent_words() {
  case "$1" in
${contexts.map(([context, words]) => `    '${context}') echo '${words}' ;;`).join('\n')}
    *) return 1 ;;
  esac
}
_assent_offers() {
  local place=assent current="$1" word='' offer
  shift
  for word in "$@"; do
    if [[ "$word" != -* ]] && _assent_words "$place $word" >/dev/null; then place="$place $word"; fi
  done
  if [[ "$word" = -* ]] && _assent_words "$place $word"; then return; fi
  for offer in $(_assent_words "$place") ${globals}; do
    if [[ "$offer" != -* || "$current" = -* ]]; then echo "$offer"; fi
  done
}`;
  return shell === 'bash'
    ? `${shared}
_assent() {
  COMPREPLY=($(compgen -W "$(_assent_offers "$2" "\${COMP_WORDS[@]:1:COMP_CWORD-1}")" -- "$2"))
}
complete -o default -F _assent assent`
    : `${shared}
_assent() {
  compadd -- $(_assent_offers "$PREFIX" "\${(@)words[2,CURRENT-1]}") || _files
}
compdef _assent assent`;
}

function forFish(contexts: readonly (readonly [string, string])[], globals: string): string {
  return `function __assent_words
  switch $argv[1]
${contexts.map(([context, words]) => `    case '${context}'; string split -n ' ' -- '${words}'; return 0`).join('\n')}
  end
  return 1
end
function __assent_offers
  set -l place assent
  set -l words (commandline -opc)
  set -l current (commandline -ct)
  for word in (string match -v -- '-*' $words)
    if __assent_words "$place $word" >/dev/null; set place "$place $word"; end
  end
  if __assent_words "$place $words[-1]"; return; end
  if string match -q -- '-*' "$current"
    string join \\n -- (__assent_words $place) ${globals}
  else
    string match -v -- '-*' (__assent_words $place); or __fish_complete_path "$current"
  end
end
complete -c assent -f -a '(__assent_offers)'`;
}
