package admission

// plugins lists the plugins in Kubernetes' order. Each kind names the plugins that apply to it.
// NamespaceLifecycle and ResourceQuota are in package objects, because they affect the transaction.
func plugins(o Options) Plugins {
	accounts := serviceAccounts{tokenVolume: o.TokenVolume}
	confinement := boundary{o.Authorizer}
	return Plugins{
		{name: "DRAAdminAccess", check: checkAdminAccess},
		{name: "LimitRanger", admit: defaultLimits, check: checkLimits},
		{name: "ServiceAccount", admit: accounts.admit, check: accounts.check},
		{name: "TaintNodesByCondition", admit: taintNewNode},
		{name: "PodSecurity", templates: true, check: checkPodSecurity},
		{name: boundaryPlugin, templates: true, subresources: true, admit: confinement.markRevisions, check: confinement.check},
		{name: "Priority", admit: admitPriority},
		{name: "DefaultTolerationSeconds", admit: o.admitTolerations},
		{name: "DefaultStorageClass", admit: defaultStorageClass},
		{name: "PersistentVolumeClaimResize", check: checkPVCResize},
		{name: "CertificateSubjectRestriction", check: restrictSubject},
		{name: "DefaultIngressClass", admit: defaultIngressClass},
		{name: "RuntimeClass", admit: runtimeClass, check: checkOverhead},
		{name: "PodTopologyLabels", admit: copyTopologyLabels},
		{name: "PodResizeValidator", check: checkPodResize},
		{name: "NodeDeclaredFeatureValidator", admit: admitBindingFeatures, check: checkNodeFeatures},
		{name: "DashboardPort", templates: true, check: o.checkDashboardPorts},
		{name: "WorkloadAnnotations", templates: true, admit: inheritExpected, check: checkAnnotations},
		{name: "LargePods", check: checkLargePods},
		{name: "RestoredCopy", check: checkRestoredCopy},
		{name: "BackedUpHostPaths", admit: expectBackedUp},
		{name: "PolicyParameters", check: parameters{o.Authorizer}.check},
	}
}
