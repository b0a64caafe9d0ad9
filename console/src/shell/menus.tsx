import { useMutation } from '@tanstack/react-query';
import { CircleUser, Languages } from 'lucide-react';
import { useState } from 'react';
import { Header, Menu, MenuItem, MenuSection, MenuTrigger, Popover } from 'react-aria-components';
import { heldToken } from '../data/call.ts';
import { call, navigate, useIdentity } from '../data/index.ts';
import { forgetLogin } from '../pages/login/ended.ts';
import { type Store, useStore } from '../store.ts';
import { theme } from '../theme.ts';
import {
  Button,
  Checkbox,
  ErrorNotice,
  Modal,
  UntrustedText,
  useShortcut,
  visible,
} from '../ui/index.ts';
import { shortcutSwitch, shortcuts } from '../ui/shortcuts.ts';
import { zone } from '../words/format.ts';
import { language } from '../words/language.ts';
import { useWords } from './words.ts';

function Choice<T extends string>({
  title,
  store,
  names,
}: {
  title: string;
  store: Store<T>;
  names: Record<T, string>;
}) {
  return (
    <MenuSection
      selectionMode="single"
      disallowEmptySelection
      selectedKeys={[useStore(store)]}
      onSelectionChange={([key]) => store.set(key as T)}
    >
      <Header>{title}</Header>
      {Object.entries<string>(names).map(([id, name]) => (
        <MenuItem key={id} id={id}>
          {name}
        </MenuItem>
      ))}
    </MenuSection>
  );
}

export function DisplayMenu() {
  const words = useWords();
  return (
    <MenuTrigger>
      <Button variant="quiet" icon={Languages} label={words.display} />
      <Popover placement="bottom end">
        <Menu>
          <Choice
            title={words.language}
            store={language}
            names={{ en: 'English', zh: '简体中文' }}
          />
          <Choice title={words.theme} store={theme} names={words.themes} />
          <Choice title={words.zone} store={zone} names={words.zones} />
        </Menu>
      </Popover>
    </MenuTrigger>
  );
}

function Help({ onClose }: { onClose: () => void }) {
  const words = useWords();
  const descriptions = new Map(useStore(shortcuts).map((one) => [one.keys, one.description]));
  return (
    <Modal title={words.shortcuts} onClose={onClose}>
      <dl className="shortcuts">
        {[...descriptions].map(
          ([keys, description]) =>
            description && (
              <div key={keys}>
                <dt>{description}</dt>
                <dd>
                  {keys.split(' ').map((key) => (
                    <kbd key={key}>{key}</kbd>
                  ))}
                </dd>
              </div>
            ),
        )}
      </dl>
      <Checkbox
        isSelected={useStore(shortcutSwitch) === 'on'}
        onChange={(isOn) => shortcutSwitch.set(isOn ? 'on' : 'off')}
      >
        {words.shortcutsOn}
      </Checkbox>
    </Modal>
  );
}

export function AccountMenu() {
  const words = useWords();
  const { actor, csrf } = useIdentity();
  const [isHelpOpen, setHelpOpen] = useState(false);
  useShortcut('?', () => setHelpOpen(true), words.shortcuts);
  const logout = useMutation({
    mutationFn: async () => {
      const loggedOut = call('POST /v1/logout', {});
      // A token that only this page holds is forgotten whether or not the node responds.
      if (heldToken.get() === undefined) await loggedOut;
      else loggedOut.catch(() => undefined);
    },
    onSuccess: forgetLogin,
  });
  return (
    <>
      <MenuTrigger>
        <Button variant="quiet" icon={CircleUser} label={words.account(visible(actor.name))}>
          <span className="account-name hide-sm">
            <UntrustedText text={actor.name} truncate />
          </span>
        </Button>
        <Popover placement="bottom end">
          <Menu>
            <MenuSection>
              <Header>
                <UntrustedText text={actor.name} /> · {words.role(actor.roles.join(', '))}
              </Header>
              <MenuItem onAction={() => setHelpOpen(true)}>{words.shortcuts}</MenuItem>
              {csrf === null && heldToken.get() === undefined ? (
                <MenuItem onAction={() => navigate('/login')}>{words.logIn}</MenuItem>
              ) : (
                <MenuItem onAction={() => logout.mutate()}>{words.logOut}</MenuItem>
              )}
            </MenuSection>
          </Menu>
        </Popover>
      </MenuTrigger>
      {isHelpOpen && <Help onClose={() => setHelpOpen(false)} />}
      {logout.isError && (
        <Modal title={words.logOut} onClose={logout.reset}>
          <ErrorNotice error={logout.error} />
        </Modal>
      )}
    </>
  );
}
