//! The stable codes of failures and health warnings. Programs rely on them, so codes may be added but are never
//! changed. `docs/errors.md` is generated from this table.
//!
//! A code does not determine the exit code, which depends on the context. For example, a false response exits with
//! "verification failed" during a read, but with "outcome unknown" once a payment may have been made. A request that
//! a node rejects fails with the name of its [`ErrorCode`](crate::types::ErrorCode).

/// Declares a constant for each code, and the table of all codes.
macro_rules! codes {
    ($($topic:literal { $($name:ident = $code:literal, $meaning:literal;)* })*) => {
        $($(
            #[doc = $meaning]
            pub const $name: &str = $code;
        )*)*

        /// Each topic, with its codes and their meanings.
        #[doc(hidden)]
        pub const BY_TOPIC: &[(&str, &[(&str, &str)])] = &[$(($topic, &[$(($name, $meaning)),*])),*];
    };
}

codes! {
    "General" {
        USAGE = "usage", "the command line is not valid";
        CONFIRMATION_NEEDED = "confirmation_needed", "the command needs a confirmation, but has no terminal";
        DECLINED = "declined", "the user did not confirm";
        INTERRUPTED = "interrupted", "the command was interrupted; a payment that it has sent may still be made";
        FILE = "file", "a file or the terminal cannot be read or written, or a file is not suitable";
        EXISTS = "exists", "a file exists already, and is not replaced";
        MALFORMED = "malformed", "a file, a transaction or a request cannot be parsed";
        DAMAGED = "damaged", "a data directory or a file of the test network is damaged";
        TOO_LARGE = "too_large", "an input exceeds its size limit";
        NO_HOME = "no_home", "the home directory cannot be determined";
        OUTPUT = "output", "the output cannot be written";
        SYSTEM = "system", "a call to the operating system, or a thread, failed";
        NO_RANDOMNESS = "no_randomness", "the operating system supplied no random bytes for a wallet's key";
        RANDOMNESS = "randomness",
            "the operating system supplied no random bytes for a node, a network or an access token";
        PANIC = "panic", "the command stopped because of a bug";
    }
    "Connections and proofs" {
        BAD_RPC = "bad_rpc", "a node's URL is not valid";
        BAD_RPC_CA = "bad_rpc_ca", "the certificate authority's file is not valid";
        BAD_TOKEN = "bad_token", "an access token is not valid";
        BAD_TOKEN_FILE = "bad_token_file", "the file with the access token cannot be used";
        TOKEN_OVER_HTTP = "token_over_http", "an access token would have been sent without encryption";
        UNAUTHORIZED = "unauthorized", "the node requires an access token, or rejects the given one";
        TLS = "tls", "no secure connection could be established";
        NODE_UNREACHABLE = "node_unreachable", "the node does not respond";
        UNREACHABLE = "unreachable",
            "an invitation's peer, a probed node or a node of the test network does not respond";
        NOT_A_NODE = "not_a_node", "the server's response is not that of a Synod node";
        REQUEST_TOO_LARGE = "request_too_large", "the node or a proxy rejected the request's size";
        BUSY = "busy", "the node or the test network is busy, or the chain changed during the request";
        NOT_READY = "not_ready", "a node, or the committee, is not ready for the request";
        LIMIT_EXCEEDED = "limit_exceeded", "the request exceeds a limit of the node or the client";
        NOT_FOUND = "not_found", "the node does not know the transaction or block";
        PRUNED = "pruned", "the node has pruned the data";
        OLD_RELEASE = "old_release", "a node runs a release that lacks the feature";
        WRONG_NETWORK = "wrong_network", "a node or a file belongs to another network";
        NO_NETWORK = "no_network", "there is no test network, or the wallet does not know its network yet";
        PIN_DAMAGED = "pin_damaged", "the file that names the wallet's network is damaged";
        ANSWER_REFUTED = "answer_refuted", "a node's response contradicts a proof";
        NOT_CHECKED = "not_checked", "the result must be proven, but no node can prove it";
        PROOF_REFUTED = "proof_refuted", "a proof is not valid, or does not show what was required";
        HISTORY_INCOMPLETE = "history_incomplete", "the node's history of an account does not add up to its balance";
    }
    "Keys and names" {
        BAD_ADDRESS = "bad_address", "an address is not valid";
        BAD_CHECKSUM = "bad_checksum", "an address has a wrong checksum";
        BAD_NAME = "bad_name", "a name is not valid";
        BAD_LABEL = "bad_label", "a label is too long, or has several lines";
        AMBIGUOUS_NAME = "ambiguous_name", "a name belongs to several addresses";
        NAME_TAKEN = "name_taken", "the name is already in use";
        UNKNOWN_NAME = "unknown_name", "no account, contact or contract has the name";
        UNKNOWN_KEY = "unknown_key", "the wallet has no key for the account";
        DEV_ACCOUNT = "dev_account", "a public test account cannot be used for this";
        ZERO_ADDRESS = "zero_address", "the recipient is the zero address, where money is lost";
        BAD_KEY = "bad_key", "a private key or its account index is not valid";
        BAD_INDEX = "bad_index", "an account index was given for a secret that has only one account";
        BAD_MNEMONIC = "bad_mnemonic", "the recovery phrase to import is not valid";
        BAD_WORDS = "bad_words", "the recovery phrase that a program passed is not valid";
        BAD_SEED = "bad_seed", "a seed or a private key in hex is not valid";
        NO_SECRET = "no_secret", "the input to import is empty";
        SECRET_TOO_LONG = "secret_too_long", "the input to import is too long";
        OTHER_ACCOUNT = "other_account", "a key file names an account that its secret does not belong to";
        KEY_EXISTS = "key_exists", "the wallet already has this key";
        KEY_FILE = "key_file", "a key file cannot be read or written, or is not valid";
        PASSWORD_NEEDED = "password_needed", "a password is needed, but there is no terminal or password file";
        PASSWORD_EMPTY = "password_empty", "the new password is empty";
        PASSWORD_MISMATCH = "password_mismatch", "the two entries of the new password differ";
        PASSWORD_TOO_LONG = "password_too_long", "the password file is too long";
        WRONG_PASSWORD = "wrong_password", "the password is wrong";
        CONTACTS_DAMAGED = "contacts_damaged", "the file of contacts is damaged";
        LABELS_DAMAGED = "labels_damaged", "the file of labels is damaged";
    }
    "Payments" {
        BAD_AMOUNT = "bad_amount", "an amount is not valid";
        BAD_REFERENCE = "bad_reference", "a payment's reference is not valid";
        BAD_SIGNATURE = "bad_signature", "the transaction's signature is not valid on this network";
        FEE_ABSURD = "fee_absurd", "the fee is so high that it must be a mistake";
        FEE_NEEDED = "fee_needed", "the fees must be given, because there is no node to query";
        TIP_ABOVE_FEE = "tip_above_fee", "the tip is higher than the maximum fee";
        GAS_NEEDED = "gas_needed", "the gas limit must be given, because there is no node to query";
        GAS_TOO_LOW = "gas_too_low", "the gas limit is below the transaction's minimum";
        NO_EXPIRY = "no_expiry", "the transactions of an Ethereum account cannot expire";
        NO_FEES = "no_fees", "a transaction cannot be sped up on a network without fees";
        INSUFFICIENT_FUNDS = "insufficient_funds", "the account cannot pay the amount and the fee";
        TOKENS_LEFT = "tokens_left", "sending all SYN would leave the account's tokens without SYN for their fee";
        NOT_PERMITTED = "not_permitted", "the network's rules do not permit the sender or the transaction";
        NONCE_TOO_LOW = "nonce_too_low", "another transaction has used the nonce";
        EXPIRED = "expired", "the transaction expired before a block included it";
        WOULD_FAIL = "would_fail", "the transaction fails in a simulation, so nothing was sent";
        TRANSACTION_FAILED = "transaction_failed", "the transaction is in a block, but failed or moved no tokens";
        NAME_USED = "name_used", "the account has already paid under the transaction's payment name";
        STILL_PENDING = "still_pending", "the payment is still pending, and may be made later";
        PAYMENT_IN_PROGRESS = "payment_in_progress", "another command is making the same payment";
        EQUAL_PAYMENT = "equal_payment", "the payment may repeat an earlier one, so nothing was sent";
        REFERENCE_TAKEN = "reference_taken", "the reference, or a recipient's rows in a run, belong to a different payment";
        OUTCOME_UNKNOWN = "outcome_unknown",
            "the payment may have been made, or may still be made, but its outcome is not known";
        OUTCOME_UNCLEAR = "outcome_unclear", "the transaction succeeded, but nothing shows that the tokens arrived";
        OUTCOME_AMBIGUOUS = "outcome_ambiguous",
            "an equal transaction was executed, and the user must decide whether it made this payment";
        NOTHING_TO_RESOLVE = "nothing_to_resolve", "no payment needs this decision";
        REPLACED = "replaced", "another transaction with the same sender and nonce replaced the transaction";
        ALREADY_INCLUDED = "already_included", "the transaction cannot be replaced, because a block has used its nonce";
        NONCE_SHARED = "nonce_shared", "another pending payment has the same nonce";
        UNKNOWN_TRANSACTION = "unknown_transaction",
            "the transaction is not known, or belongs to no unresolved payment of the wallet";
        CANCELLED = "cancelled", "the payment was cancelled, and the command has not reopened it";
        NOT_CANCELLED = "not_cancelled", "the payment may be made despite the cancellation";
        TOO_LATE = "too_late", "the payment was made before it could be cancelled";
        WOULD_RELEASE = "would_release", "the cancellation would fill a nonce gap, and so release other payments";
        NOT_OWED = "not_owed", "the payment was given up, or has continued as another payment";
        UNKNOWN_TOKEN = "unknown_token", "no token has the name";
        NOT_A_TOKEN = "not_a_token", "the contract is not an ERC-20 token";
        DECIMALS_CHANGED = "decimals_changed",
            "the node reports other decimals for a token than the wallet has recorded";
    }
    "Why a payment is pending" {
        NONCE_MISSING = "nonce_missing", "an earlier nonce of the account has no transaction";
        NONCE_HELD = "nonce_held", "a transaction from another machine is pending with the nonce";
        DISPLACED = "displaced", "another transaction used the nonce in a block that is not settled yet";
        FEE_TOO_LOW = "fee_too_low", "the payment offers less than the base fee";
        EARLIER_FEE_TOO_LOW = "earlier_fee_too_low", "an earlier payment offers less than the base fee";
        PASSED_OVER = "passed_over", "miners produced blocks without the payment";
        NO_BLOCK = "no_block", "no block was produced in time";
    }
    "Wallet recovery" {
        JOURNAL_DAMAGED = "journal_damaged", "the payment journal is damaged";
        JOURNAL_INCOMPLETE = "journal_incomplete", "neither the journal nor a node has some of the account's transactions";
        RECORD_DAMAGED = "record_damaged", "a stored payment record is damaged";
        CHAIN_BEHIND = "chain_behind", "the node lacks blocks that the wallet's records depend on";
        ROLLED_BACK = "rolled_back", "the chain no longer has payments that the wallet recorded as made";
        EARLIER_NETWORK = "earlier_network", "the network continues another network on which this wallet has paid";
        UNKNOWN_NETWORK = "unknown_network", "the wallet has not paid on the named network";
        ALREADY_LINKED = "already_linked", "the payments of the earlier network are already linked";
    }
    "Payment lists" {
        BAD_TABLE = "bad_table", "the file is not a list of payments, has ambiguous columns, or names too many tokens";
        BAD_ROW = "bad_row", "a row is not a valid payment";
        TOTAL_ROW = "total_row", "a row holds totals instead of a payment";
        NFT_ROW = "nft_row", "a row transfers an NFT";
        AMBIGUOUS_AMOUNT = "ambiguous_amount", "a separator in an amount may mark either decimals or thousands";
        FOREIGN_UNIT = "foreign_unit", "an amount or a column may name another asset or unit";
        FILE_TOO_LONG = "file_too_long", "the file exceeds the size limit";
        TOO_MANY_ROWS = "too_many_rows", "the file has too many rows";
        RUN_PENDING = "run_pending", "no longer reported";
        UNKNOWN_RUN = "unknown_run", "no run has the name";
        SEVERAL_RUNS = "several_runs", "several accounts have a run with the name";
        MIXED_ROWS = "mixed_rows", "the rows need separate decisions";
    }
    "Contracts" {
        BAD_ARTIFACT = "bad_artifact", "the file is not a compiled contract";
        NO_CONTRACT = "no_contract", "the artifact or the build has no such contract";
        WHICH_CONTRACT = "which_contract", "the artifact holds several contracts";
        NO_BYTECODE = "no_bytecode", "an interface or an abstract contract cannot be deployed";
        UNLINKED = "unlinked", "the contract needs the addresses of libraries";
        BAD_LIBRARY = "bad_library", "a library's address is not valid, or the library has two addresses";
        NO_LIBRARY = "no_library", "the contract uses no library with the name";
        WHICH_LIBRARY = "which_library", "the contract uses several libraries with the name";
        UNKNOWN_CONTRACT = "unknown_contract", "the wallet has no contract with the name";
        NO_CODE = "no_code", "there is no contract at the address";
        NO_INTERFACE = "no_interface", "the contract's ABI is not known";
        BAD_INTERFACE = "bad_interface", "the ABI has a type that cannot be used";
        NO_FUNCTION = "no_function", "the ABI has no such function";
        WHICH_FUNCTION = "which_function", "several functions fit the arguments";
        NO_EVENT = "no_event", "the ABI has no such event";
        ARGUMENT_COUNT = "argument_count", "the number of arguments is wrong";
        BAD_ARGUMENT = "bad_argument", "an argument does not fit its type";
        BAD_DATA = "bad_data", "the raw call data is not hex";
        NOT_PAYABLE = "not_payable", "the function or the constructor does not accept SYN";
        CALL_FAILED = "call_failed", "the simulated call failed";
        BAD_ANSWER = "bad_answer", "the contract's return data does not fit its ABI";
        BAD_RANGE = "bad_range", "the last block to search for events is before the first";
        CONTRACT_DAMAGED = "contract_damaged", "the file of a saved contract is damaged";
        CATALOGUE_DAMAGED = "catalogue_damaged", "a catalogue of ABIs cannot be read";
        CATALOGUE_FULL = "catalogue_full", "a catalogue of ABIs would exceed its limits";
    }
    "Creating and joining a network" {
        GENESIS = "genesis", "the genesis cannot be created or used as requested";
        BAD_GENESIS = "bad_genesis", "the genesis file is not valid";
        BAD_ALLOC = "bad_alloc", "an initial balance or contract is not valid";
        FUNDED_TWICE = "funded_twice", "an account has several initial balances";
        NO_PAYER = "no_payer", "no funded account could send a transaction";
        BAD_BITS = "bad_bits", "the mining target is not valid";
        BAD_COMMITTEE = "bad_committee",
            "the members do not form a valid committee, or their number does not suit the ordering";
        NO_COMMITTEE = "no_committee", "the request needs a committee, but the network is mined";
        NO_MINING = "no_mining", "the request needs proof of work, but the network has a committee";
        NEEDS_OSAKA = "needs_osaka", "no longer reported";
        SENDERS_NEEDED = "senders_needed", "a network without fees needs a list of senders";
        NODE_TWICE = "node_twice", "two nodes have the same name or address";
        REPEATED_NODE = "repeated_node", "a node is allowed twice";
        BAD_STATE = "bad_state", "the file is not an exported state";
        RULES_OF_STATE = "rules_of_state", "flags cannot set the rules of an imported state";
        SAME_CHAIN_ID = "same_chain_id", "the new network has the chain id of the old one";
        NOT_EMPTY = "not_empty", "the directory is not empty";
        NO_ADDRESS = "no_address", "the node has no address to put into an invitation";
        CLOSED_NETWORK = "closed_network", "the inviter's network is closed, so the genesis must be given as a file";
        OLD_PEER = "old_peer", "the inviter's release cannot send the genesis";
    }
    "Nodes and their data" {
        CONFIG = "config", "the node's settings are not valid";
        NODE = "node", "the node cannot start, or has stopped with an error";
        CANNOT_LISTEN = "cannot_listen", "a listen address is in use or not available";
        NODE_RUNNING = "node_running", "a running node has locked the data directory";
        LOCKED = "locked", "the node must be stopped for this command";
        NO_FOLDER = "no_folder", "the node was not found, or the directory is not a node's data directory";
        NO_NODE_FOLDER = "no_node_folder", "the directory is not a node's data directory";
        OTHER_OWNER = "other_owner", "the data directory belongs to another user";
        NODE_KEY = "node_key", "a key of the node cannot be loaded";
        EXTERNAL_KEY = "external_key", "the key is in a read-only file outside the data directory";
        NO_PASSWORD = "no_password", "no key of the node has a password";
        NO_TOKENS = "no_tokens", "the node does not use access tokens";
        CALLER_EXISTS = "caller_exists", "the caller already has an access token";
        NO_SUCH_CALLER = "no_such_caller", "the caller has no access token";
        TOO_MANY_TOKENS = "too_many_tokens", "the file of access tokens is full";
        BLOCKS_DAMAGED = "blocks_damaged", "the block log is damaged";
        BLOCKS_MISSING = "blocks_missing", "blocks that the export or import needs are missing";
        BLOCK_REFUSED = "block_refused", "a block of the archive is not valid";
        INCOMPLETE_ARCHIVE = "incomplete_archive", "the archive ends early";
        UNREADABLE_ARCHIVE = "unreadable_archive", "the file cannot be read as an archive";
        UNREADABLE_FOLDER = "unreadable_folder", "the data directory cannot be read";
        REVERSED_RANGE = "reversed_range", "the end of the range is before its start";
        NO_BALANCES = "no_balances", "the final balances cannot be read from the data directory";
        NO_STATE = "no_state", "the final state cannot be read from the data directory";
        CHAINS_DIFFER = "chains_differ", "nodes have different blocks at the same height";
        STATE_DIFFERS = "state_differs", "nodes have equal blocks, but different accounts";
        FORKED = "forked", "two blocks are certified at one height, or the node's chain contradicts a certificate";
        CONTRADICTION = "contradiction", "the audit found contradictory signatures";
        UNKNOWN_COMMITTEE = "unknown_committee", "the audit cannot establish the committee of a certificate";
        MINER = "miner", "the mining threads cannot run";
        BAD_TEMPLATE = "bad_template", "the node sent a mining template that is not valid";
        WRONG_SOLUTION = "wrong_solution", "the node rejected a proof of work";
    }
    "Committee changes" {
        BAD_CHANGE = "bad_change",
            "the committee change is not valid, belongs to another epoch, or needs a newer release";
        BAD_RULES = "bad_rules", "the new chain rules are not valid";
        REPEATED_RULE = "repeated_rule", "a rule is given twice";
        NO_CHANGE = "no_change", "nothing would change";
        NO_WAY_BACK = "no_way_back", "no account might be able to pay for reverting the change";
        TOO_FEW_APPROVALS = "too_few_approvals", "the change lacks approvals";
        FROM_NEEDED = "from_needed", "the account that pays for the change must be given";
        KEY = "key", "the member's public key is not valid";
        KEY_NEEDED = "key_needed", "the member's new key must be given";
        PEER_NEEDED = "peer_needed", "the node's peer id must be given";
        VALIDATOR_KEY = "validator_key", "a validator key cannot be read or written";
        NO_VALIDATOR_KEY = "no_validator_key", "the data directory has no validator key";
        OTHER_KEY = "other_key", "the data directory does not have this member's key";
        IS_MEMBER = "is_member", "the name or the key already belongs to a member";
        NO_SUCH_MEMBER = "no_such_member", "there is no such member";
        AMBIGUOUS_MEMBER = "ambiguous_member", "the text is one member's name and another member's number";
        HAS_MEMORY = "has_memory", "the member still has its vote journal, so it cannot rejoin";
        STILL_LIES = "still_lies", "the member still runs an attack, so it cannot rejoin";
        NOT_LISTED = "not_listed", "a node or an account is not on the allowlist";
        SAME_ORDERING = "same_ordering", "the network already uses this ordering";
        UNKNOWN_ORDERING = "unknown_ordering", "this release does not know the ordering";
        EPOCH_ENDS = "epoch_ends", "an epoch has ended, and the next has not begun";
        TIMED_OUT = "timed_out", "the change has not taken effect yet";
    }
    "Health of a node or a network" {
        SYNCING = "syncing", "the node is catching up";
        LEFT_BEHIND = "left_behind", "the node is behind the other nodes";
        ISOLATED = "isolated", "the node has no peer";
        NODE_DOWN = "node_down", "a node is not running";
        NODE_FROZEN = "node_frozen", "a node runs, but does not respond";
        OTHER_GENESIS = "other_genesis", "a peer has another genesis";
        TWO_MACHINES = "two_machines", "two nodes run with the same key";
        APART = "apart", "running nodes are not connected to each other";
        SPLIT = "split", "the network is partitioned";
        ONE_WAY = "one_way", "data passes between nodes in only one direction";
        DAMAGED_DATA = "damaged_data", "data arrives damaged between nodes";
        LOST_DATA = "lost_data", "data is lost between nodes";
        SLOW_LINK = "slow_link", "a link has a high latency";
        NARROW_LINK = "narrow_link", "a link has little bandwidth";
        DISORDER = "disorder", "an injected fault duplicates or reorders messages";
        CLOCK = "clock", "a node's clock is wrong";
        CLOCK_DISPUTED = "clock_disputed", "the nodes disagree about the time, without a majority";
        CHAIN_TIME = "chain_time", "the chain's time is ahead of the clocks";
        DISK_LOW = "disk_low", "the disk is nearly full";
        DISK_FULL = "disk_full", "the disk is full";
        STALLED = "stalled", "the disk does not respond, or a thread of the node makes no progress";
        JOB_FAILING = "job_failing", "a background storage job keeps failing";
        MEMBER_MISSING = "member_missing", "the committee continues without some members";
        MEMBER_LAGGING = "member_lagging", "a member is connected, but stays behind the chain";
        MEMBER_WITHOUT_VOTE = "member_without_vote", "another member runs, but does not vote";
        NO_VOTE = "no_vote", "the member does not vote";
        JOURNAL_COPIED = "journal_copied", "the vote journal was copied or moved, so the node waits for the other members";
        JOURNAL_IDENTITY_UNSTABLE = "journal_identity_unstable", "the vote journal looks like a copy at every start";
        MEMBERS_UNSEEN = "members_unseen", "a follower reaches no member, so it cannot count them";
        NO_QUORUM = "no_quorum", "too few members take part";
        QUORUM_LOST = "quorum_lost", "too many members have lost their vote journals for the committee to decide again";
        UNDECIDED = "undecided", "a transaction is pending, but the committee decides no block";
        VIEW_CHANGE = "view_change", "the committee is changing its leader";
        ALONE_IN_VIEW = "alone_in_view", "a member is in a later view than the others";
        FORK = "fork", "nodes have different final blocks";
        NOT_COMPARED = "not_compared", "a node's final blocks cannot be compared with those of the other nodes";
        HASH_SPLIT = "hash_split", "members computed different hashes for one block";
        NOBODY_MINES = "nobody_mines", "no block arrives, and no miner is working";
        MINER_IDLE = "miner_idle", "the node's miner is enabled, but does not search";
        MINER_STARVED = "miner_starved", "other programs leave almost no CPU time to a miner at idle priority";
        TOO_DIFFICULT = "too_difficult", "the difficulty is too high for the miners";
        LOW_WORK = "low_work", "the difficulty is far below its recent level";
        PEER_AHEAD = "peer_ahead", "a peer reports a chain with more work";
        PRIVATE_BRANCH = "private_branch", "no peer has this node's newest blocks";
    }
    "Test networks" {
        TESTNET = "testnet", "the test network cannot be created or changed as requested";
        NO_TESTNET = "no_testnet", "there is no local test network, or the node does not belong to it";
        HOME = "home", "the directory is not the home directory's test network";
        NODE_COUNT = "node_count", "the number of nodes is not supported";
        NO_SUCH_NODE = "no_such_node", "the test network has no such node";
        NO_LEADER = "no_leader", "the network has no leader";
        OTHER_OPTIONS = "other_options", "the existing network has other options";
        OTHER_ORDERING = "other_ordering", "the existing network has another ordering";
        ENDPOINTS_DAMAGED = "endpoints_damaged", "the file with the nodes' addresses is damaged";
        NO_PORT = "no_port", "no free port was found, or the playground cannot listen on its port";
        NODE_DIED = "node_died", "a node exited during its start";
        NOT_RUNNING = "not_running", "the nodes that the command needs are not running";
        NOT_STOPPED = "not_stopped", "a node could not be stopped";
        PAUSED = "paused", "a node's process is paused";
        TOO_SLOW = "too_slow", "the nodes did not reach the expected state in time";
        TOO_FAR = "too_far", "the time cannot be moved that far";
        TOO_DEEP = "too_deep", "the reorganisation is deeper than the chain, or than the remembered events";
        STILL_MINING = "still_mining", "a miner would race the competing branch";
        DIFFERENT_TIPS = "different_tips", "the nodes do not have the same latest block";
        NO_SNAPSHOT = "no_snapshot", "there is no snapshot with the name";
        SNAPSHOT_UNUSABLE = "snapshot_unusable", "the snapshot cannot be restored";
        NOT_RESTORED = "not_restored", "the restore failed";
        NO_SPACE = "no_space", "the disk has no space for the snapshot";
        NO_PROXY = "no_proxy", "the network was created without the fault proxy";
        PROXY = "proxy", "the fault proxy failed";
        NOT_ON_LOOPBACK = "not_on_loopback", "faults can be injected only into a network on loopback";
        PLACE = "place", "the nodes or links of a fault are not valid";
        GROUPS = "groups", "the groups of a partition are not valid";
        NO_ATTACK = "no_attack", "the attack is not possible on this network";
        NOT_TOLERATED = "not_tolerated", "the committee would not tolerate so many Byzantine members";
        ATTACK = "attack", "a payment did not become final during an attack";
        STILL_AGREE = "still_agree", "the attack did not split the chain";
        SOAK = "soak", "the soak test found violations";
    }
    "Simulations and benchmarks" {
        VIOLATION = "violation", "the simulator found a violation";
        PROTOCOL = "protocol", "the protocol does not fit the other options";
        NODES = "nodes", "the number of simulated nodes is not supported";
        BYZANTINE = "byzantine", "the Byzantine members do not fit the simulation";
        TRAITORS = "traitors", "the numbers of generals and traitors are not supported";
        LEDGER = "ledger", "the simulated ledger does not fit the other options";
        SEED = "seed", "the option needs a single seed";
        SEEDS = "seeds", "no seeds were given";
        CASE = "case", "there is no case with the number";
        ONLY = "only", "the filter does not select the cells that the command needs";
        ALL = "all", "`--all` needs a diagram as the output";
        NO_MUTANTS = "no_mutants", "the binary was built without mutants";
        UNKNOWN_MUTANT = "unknown_mutant", "there is no mutant with the name";
        REPORT = "report", "the file is not a matching report";
        SCENE = "scene", "a scene, a script or a puzzle is unknown or not valid, or does not fit the options";
        ILLEGAL_MOVE = "illegal_move", "a solution has a move that its puzzle does not allow";
        NOT_SOLVED = "not_solved", "a solution does not reach its puzzle's goal";
        BENCH = "bench", "the benchmark cannot run, or failed";
        COMMITTEE = "committee", "the benchmark's committee is not valid";
        ORDERING = "ordering", "the benchmark does not support the ordering";
        NO_PROGRAM = "no_program", "no benchmark program has the name";
        BAD_PROGRAM = "bad_program", "a benchmark program cannot be loaded";
        NO_TESTS = "no_tests", "the directory has no state tests";
        STATE_TESTS = "state_tests", "state tests failed";
    }
}
