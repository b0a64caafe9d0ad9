// The settings that are in effect on this node, and where each comes from.

import { Network, Pencil, Server } from 'lucide-react';
import { useState } from 'react';
import { Tab, TabList, TabPanel, Tabs } from 'react-aria-components';
import { useParams, useRead } from '../../data/index.ts';
import {
  Badge,
  Button,
  Card,
  Empty,
  Page,
  QueryState,
  Segments,
  TextField,
} from '../../ui/index.ts';
import { DESCRIPTIONS_ZH } from './descriptions-zh.ts';
import { Description, EditDialog, type Setting, Value } from './dialogs.tsx';
import { Versions } from './versions.tsx';
import { useWords } from './words.ts';
import './settings.css';

const VIEWS = ['all', 'live', 'changed'] as const;
/** The leader lets only admins change these. */
const ADMIN_ONLY = /^(security|egress|tls|archive|backup)\./;

const sectionOf = ({ name }: Setting) => name.slice(0, name.indexOf('.'));

export default function SettingsPage() {
  const words = useWords();
  const [params, setParams] = useParams();
  return (
    <Page title={words.title} description={words.description}>
      <Tabs
        selectedKey={params.get('tab') === 'history' ? 'history' : 'values'}
        onSelectionChange={(tab) => setParams({ tab: tab === 'history' ? tab : undefined })}
      >
        <TabList aria-label={words.title}>
          <Tab id="values">{words.values}</Tab>
          <Tab id="history">{words.history}</Tab>
        </TabList>
        <TabPanel id="values">
          <Values />
        </TabPanel>
        <TabPanel id="history">
          <Versions />
        </TabPanel>
      </Tabs>
    </Page>
  );
}

function Values() {
  const words = useWords();
  const [params, setParams] = useParams();
  const query = useRead('GET /v1/settings', {});
  const [chosen, setChosen] = useState<Setting>();
  const search = params.get('q') ?? '';
  const view = VIEWS.find((one) => one === params.get('show')) ?? 'all';
  const searchTerms = search.toLowerCase().split(' ');
  const matches = ({ name, description, value, live, source }: Setting) =>
    ({ all: true, live, changed: source !== 'default' })[view] &&
    searchTerms.every((word) =>
      `${name} ${description} ${DESCRIPTIONS_ZH[name] ?? ''} ${value}`.toLowerCase().includes(word),
    );
  return (
    <div className="stack">
      <div className="toolbar">
        <TextField
          label={words.search}
          placeholder={words.search}
          hideLabel
          type="search"
          value={search}
          onChange={(q) => setParams({ q }, { replace: true })}
        />
        <Segments
          label={words.show}
          hideLabel
          value={view}
          options={VIEWS.map((value) => ({ value, label: words[value] }))}
          onChange={(show) => setParams({ show: show === 'all' ? undefined : show })}
        />
      </div>
      <QueryState query={query}>
        {({ settings, nodeId, version }) => {
          const found = settings.filter(matches);
          // Sections with editable settings come first.
          const sections = new Set([...found.filter(({ live }) => live), ...found].map(sectionOf));
          return (
            <>
              <p className="muted small">{words.origin(nodeId, version)}</p>
              {found.length === 0 && (
                <Card>
                  <Empty title={words.noMatch} />
                </Card>
              )}
              {[...sections].map((section) => (
                <Card key={section} title={section} flush>
                  <ul className="setting-list">
                    {found
                      .filter((one) => sectionOf(one) === section)
                      .map((one) => (
                        <SettingRow key={one.name} setting={one} onEdit={() => setChosen(one)} />
                      ))}
                  </ul>
                </Card>
              ))}
            </>
          );
        }}
      </QueryState>
      {chosen && <EditDialog setting={chosen} onClose={() => setChosen(undefined)} />}
    </div>
  );
}

function SettingRow({
  setting,
  onEdit,
}: {
  readonly setting: Setting;
  readonly onEdit: () => void;
}) {
  const words = useWords();
  const { name, value, source, live } = setting;
  return (
    <li className="setting">
      <div>
        <strong className="mono">{name}</strong>
        <div className="muted small">
          <Description {...setting} />
        </div>
      </div>
      <div>
        <Value name={name} value={value} />
        <div className="row muted small">
          {source === 'default' ? (
            words.default
          ) : (
            <>
              <Badge
                tone={source === 'cluster' ? 'info' : 'neutral'}
                icon={source === 'cluster' ? Network : Server}
              >
                {words.sources[source]}
              </Badge>
              <span>
                {words.default} <Value name={name} value={setting.default} />
              </span>
            </>
          )}
        </div>
      </div>
      <div>
        {live ? (
          <Button
            small
            icon={Pencil}
            label={`${words.edit} ${name}`}
            permission={ADMIN_ONLY.test(name) ? 'security:admin' : 'settings:write'}
            onPress={onEdit}
          >
            {words.edit}
          </Button>
        ) : (
          <span className="muted small">{words.restart}</span>
        )}
      </div>
    </li>
  );
}
