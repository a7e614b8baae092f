// Adds the network to MetaMask and other wallets in the browser.
//
// Wallets announce themselves (EIP-6963). Where there is none, or where it could not reach the node's RPC,
// nothing is shown.

import { make, sentence } from "./dom.js";
import { chain } from "./live.js";
import { settings } from "./settings.js";
import { plain } from "./text.js";

/** More wallets than anybody has in one browser. */
const MOST = 8;

/** A button for each wallet. */
export const wallets = make("span", { class: "wallets" });

const known = new Set();

addEventListener("eip6963:announceProvider", async ({ detail }) => {
  const { info, provider } = detail ?? {};
  const { rpc } = await settings;
  if (!rpc || !info || !provider || known.has(info.uuid) || known.size === MOST) return;
  known.add(info.uuid);
  const button = make(
    "button",
    { type: "button", onclick: add },
    "Add to ",
    make("bdi", null, plain(info.name, 24)),
  );
  const answer = make("span", { role: "status" });
  wallets.append(button, answer);

  async function add() {
    answer.textContent = "";
    try {
      await provider.request({ method: "wallet_addEthereumChain", params: [await description(rpc)] });
      answer.textContent = "✓ added";
    } catch (error) {
      answer.textContent = sentence(plain(error?.message ?? "the wallet refused"));
    }
  }
});
dispatchEvent(new Event("eip6963:requestProvider"));

/** The same values as those of `synod testnet status`. */
async function description(rpc) {
  const { chain_id: id } = await chain.known();
  return {
    chainId: `0x${id.toString(16)}`,
    chainName: `Synod ${id}`,
    nativeCurrency: { name: "SYN", symbol: "SYN", decimals: 18 },
    // MetaMask takes each address once, and every reset of a test network makes another chain. Nodes ignore
    // the path.
    rpcUrls: [`${rpc}/${id}`],
    blockExplorerUrls: [location.origin],
  };
}
