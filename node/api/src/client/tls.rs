//! TLS support for `https://` URLs, based on rustls. Defines the trusted root certificates and the handshake
//! errors.

use std::sync::{Arc, LazyLock};

use rustls::crypto::CryptoProvider;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::{CertificateError, ClientConfig, ClientConnection, RootCertStore};
use ureq::tls::{Certificate, RootCerts, TlsConfig};

/// The root certificate authorities that a client trusts.
#[derive(Debug, Clone)]
pub struct Roots(Arc<Vec<Certificate<'static>>>);

/// The reason why a TLS handshake failed. No request was sent.
#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    /// None of the trusted authorities has signed the certificate.
    #[error("its certificate is not signed by a trusted authority")]
    UnknownAuthority,
    /// The server presents a CA certificate as its own. `openssl req -x509` creates such certificates by
    /// default.
    #[error("its certificate is one of an authority (CA:TRUE), and not of a server")]
    AuthorityAsServer,
    /// The certificate has expired, is for another name, or is invalid in another way.
    #[error("{0}")]
    Certificate(rustls::Error),
    /// The server does not support TLS, or has no TLS parameters in common with this client.
    #[error("{0}")]
    Handshake(rustls::Error),
}

/// The reason why a PEM text is rejected. Each message is a phrase to append to the file's name.
#[derive(Debug, thiserror::Error)]
pub enum PemError {
    /// The text contains no certificate.
    #[error("has no line -----BEGIN CERTIFICATE-----")]
    NoCertificate,
    /// A certificate cannot be parsed.
    #[error("has a damaged certificate")]
    Damaged,
}

impl Roots {
    /// Trusts only the certificate authorities in the given PEM text.
    ///
    /// # Errors
    /// Fails if the text has no certificate or a damaged one.
    pub fn from_pem(text: &str) -> Result<Self, PemError> {
        let certificates: Vec<_> = CertificateDer::pem_slice_iter(text.as_bytes())
            .collect::<Result<_, _>>()
            .map_err(|_| PemError::Damaged)?;
        match RootCertStore::empty().add_parsable_certificates(certificates.clone()) {
            (0, 0) => Err(PemError::NoCertificate),
            (_, 0) => Ok(Self::of(&certificates)),
            _ => Err(PemError::Damaged),
        }
    }

    /// Returns the system's root certificates, which are loaded on first use.
    pub(super) fn system() -> &'static Self {
        // An authority that cannot be read is not trusted, which the handshake then reports.
        static SYSTEM: LazyLock<Roots> =
            LazyLock::new(|| Roots::of(&rustls_native_certs::load_native_certs().certs));
        &SYSTEM
    }

    fn of(certificates: &[CertificateDer<'_>]) -> Self {
        let owned = certificates.iter().map(|certificate| Certificate::from_der(certificate).to_owned());
        Self(Arc::new(owned.collect()))
    }

    /// Returns the settings of an HTTP client that trusts these authorities.
    pub(super) fn config(&self) -> TlsConfig {
        TlsConfig::builder()
            .root_certs(RootCerts::Specific(Arc::clone(&self.0)))
            .unversioned_rustls_crypto_provider(crypto_provider())
            .build()
    }

    /// Creates the TLS session of a WebSocket to `host`, without starting the handshake.
    pub(super) fn session(&self, host: &str) -> Result<ClientConnection, TlsError> {
        let name = ServerName::try_from(host.to_owned()).map_err(|_| rustls::Error::UnsupportedNameType)?;
        let mut store = RootCertStore::empty();
        store.add_parsable_certificates(self.0.iter().map(|certificate| certificate.der().into()));
        let config = ClientConfig::builder_with_provider(crypto_provider())
            .with_safe_default_protocol_versions()?
            .with_root_certificates(store)
            .with_no_client_auth();
        Ok(ClientConnection::new(Arc::new(config), name)?)
    }
}

#[expect(deprecated, reason = "the post-quantum provider would add a second, large C library to every build")]
fn crypto_provider() -> Arc<CryptoProvider> {
    Arc::new(rustls::crypto::ring::default_provider())
}

impl From<rustls::Error> for TlsError {
    fn from(error: rustls::Error) -> Self {
        use CertificateError::{BadSignature, Other, UnknownIssuer};
        match &error {
            // A bad signature means another authority of the same name.
            rustls::Error::InvalidCertificate(UnknownIssuer | BadSignature) => Self::UnknownAuthority,
            // rustls has no variant for this error, so match its text.
            rustls::Error::InvalidCertificate(Other(other)) if other.to_string() == "CaUsedAsEndEntity" => {
                Self::AuthorityAsServer
            }
            rustls::Error::InvalidCertificate(_) => Self::Certificate(error),
            _ => Self::Handshake(error),
        }
    }
}
