import theme from 'vitepress/theme';
// After the theme, so that these rules take precedence.
import './style.css';
import './home.css';

export default theme;
