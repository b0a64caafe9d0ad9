import './styles/tokens.css';
import './styles/base.css';
import './styles/controls.css';
import './styles/content.css';
import './styles/shell.css';
import { createRoot } from 'react-dom/client';
import { App } from './shell/app.tsx';
import { loadPages } from './shell/routes.tsx';

void loadPages();
createRoot(document.getElementById('root') ?? document.body).render(<App />);
