<!-- What the gateway speaks of FIX 4.4, as a data dictionary for libraries of the QuickFIX family. -->
<fix type='FIX' major='4' minor='4' servicepack='0'>
 <header>
  <field name='BeginString' required='Y'/>
  <field name='BodyLength' required='Y'/>
  <field name='MsgType' required='Y'/>
  <field name='SenderCompID' required='Y'/>
  <field name='TargetCompID' required='Y'/>
  <field name='MsgSeqNum' required='Y'/>
  <field name='PossDupFlag' required='N'/>
  <field name='PossResend' required='N'/>
  <field name='SendingTime' required='Y'/>
  <field name='OrigSendingTime' required='N'/>
  <field name='OnBehalfOfCompID' required='N'/>
  <field name='OnBehalfOfSubID' required='N'/>
  <field name='DeliverToCompID' required='N'/>
  <field name='DeliverToSubID' required='N'/>
  <field name='OnBehalfOfLocationID' required='N'/>
  <field name='DeliverToLocationID' required='N'/>
 </header>
 <messages>
  <message name='Heartbeat' msgtype='0' msgcat='admin'>
   <field name='TestReqID' required='N'/>
  </message>
  <message name='TestRequest' msgtype='1' msgcat='admin'>
   <field name='TestReqID' required='Y'/>
  </message>
  <message name='ResendRequest' msgtype='2' msgcat='admin'>
   <field name='BeginSeqNo' required='Y'/>
   <field name='EndSeqNo' required='Y'/>
  </message>
  <message name='Reject' msgtype='3' msgcat='admin'>
   <field name='RefSeqNum' required='Y'/>
   <field name='RefTagID' required='N'/>
   <field name='RefMsgType' required='N'/>
   <field name='SessionRejectReason' required='N'/>
   <field name='Text' required='N'/>
  </message>
  <message name='SequenceReset' msgtype='4' msgcat='admin'>
   <field name='GapFillFlag' required='N'/>
   <field name='NewSeqNo' required='Y'/>
  </message>
  <message name='Logout' msgtype='5' msgcat='admin'>
   <field name='Text' required='N'/>
  </message>
  <message name='Logon' msgtype='A' msgcat='admin'>
   <field name='EncryptMethod' required='Y'/>
   <field name='HeartBtInt' required='Y'/>
   <field name='RawDataLength' required='N'/>
   <field name='RawData' required='N'/>
   <field name='ResetSeqNumFlag' required='N'/>
   <field name='NextExpectedMsgSeqNum' required='N'/>
   <field name='Username' required='N'/>
   <field name='Password' required='N'/>
   <field name='CancelOrdersOnDisconnect' required='N'/>
  </message>
  <message name='BusinessMessageReject' msgtype='j' msgcat='app'>
   <field name='RefSeqNum' required='N'/>
   <field name='RefMsgType' required='Y'/>
   <field name='BusinessRejectRefID' required='N'/>
   <field name='BusinessRejectReason' required='Y'/>
   <field name='Text' required='N'/>
  </message>
  <message name='NewOrderSingle' msgtype='D' msgcat='app'>
   <field name='ClOrdID' required='Y'/>
   <field name='Account' required='N'/>
   <field name='Symbol' required='Y'/>
   <field name='Side' required='Y'/>
   <field name='OrderQty' required='N'/>
   <field name='OrdType' required='Y'/>
   <field name='Price' required='N'/>
   <field name='StopPx' required='N'/>
   <field name='TimeInForce' required='N'/>
   <field name='ExpireDate' required='N'/>
   <field name='ExecInst' required='N'/>
   <field name='PositionEffect' required='N'/>
   <field name='MaxFloor' required='N'/>
   <field name='TransactTime' required='Y'/>
   <field name='HandlInst' required='N'/>
  </message>
  <message name='OrderCancelReplaceRequest' msgtype='G' msgcat='app'>
   <field name='OrigClOrdID' required='Y'/>
   <field name='OrderID' required='N'/>
   <field name='ClOrdID' required='Y'/>
   <field name='Account' required='N'/>
   <field name='Symbol' required='Y'/>
   <field name='Side' required='Y'/>
   <field name='OrderQty' required='N'/>
   <field name='OrdType' required='Y'/>
   <field name='Price' required='N'/>
   <field name='StopPx' required='N'/>
   <field name='TimeInForce' required='N'/>
   <field name='ExpireDate' required='N'/>
   <field name='ExecInst' required='N'/>
   <field name='PositionEffect' required='N'/>
   <field name='MaxFloor' required='N'/>
   <field name='TransactTime' required='Y'/>
   <field name='HandlInst' required='N'/>
  </message>
  <message name='OrderCancelRequest' msgtype='F' msgcat='app'>
   <field name='OrigClOrdID' required='Y'/>
   <field name='OrderID' required='N'/>
   <field name='ClOrdID' required='Y'/>
   <field name='Account' required='N'/>
   <field name='Symbol' required='Y'/>
   <field name='Side' required='Y'/>
   <field name='OrderQty' required='N'/>
   <field name='TransactTime' required='Y'/>
  </message>
  <message name='OrderMassCancelRequest' msgtype='q' msgcat='app'>
   <field name='ClOrdID' required='Y'/>
   <field name='Account' required='N'/>
   <field name='MassCancelRequestType' required='Y'/>
   <field name='Symbol' required='N'/>
   <field name='TransactTime' required='Y'/>
  </message>
  <message name='OrderStatusRequest' msgtype='H' msgcat='app'>
   <field name='OrderID' required='N'/>
   <field name='ClOrdID' required='Y'/>
   <field name='Account' required='N'/>
   <field name='OrdStatusReqID' required='N'/>
   <field name='Symbol' required='Y'/>
   <field name='Side' required='Y'/>
  </message>
  <message name='OrderMassStatusRequest' msgtype='AF' msgcat='app'>
   <field name='MassStatusReqID' required='Y'/>
   <field name='MassStatusReqType' required='Y'/>
   <field name='Account' required='N'/>
   <field name='Symbol' required='N'/>
  </message>
  <message name='ExecutionReport' msgtype='8' msgcat='app'>
   <field name='OrderID' required='Y'/>
   <field name='SecondaryExecID' required='N'/>
   <field name='ClOrdID' required='N'/>
   <field name='OrigClOrdID' required='N'/>
   <field name='OrdStatusReqID' required='N'/>
   <field name='MassStatusReqID' required='N'/>
   <field name='TotNumReports' required='N'/>
   <field name='LastRptRequested' required='N'/>
   <field name='ExecID' required='Y'/>
   <field name='ExecRefID' required='N'/>
   <field name='ExecType' required='Y'/>
   <field name='OrdStatus' required='Y'/>
   <field name='WorkingIndicator' required='N'/>
   <field name='OrdRejReason' required='N'/>
   <field name='ExecRestatementReason' required='N'/>
   <field name='Account' required='N'/>
   <field name='Symbol' required='Y'/>
   <field name='Side' required='Y'/>
   <field name='OrderQty' required='N'/>
   <field name='OrdType' required='N'/>
   <field name='Price' required='N'/>
   <field name='StopPx' required='N'/>
   <field name='TimeInForce' required='N'/>
   <field name='ExpireDate' required='N'/>
   <field name='ExecInst' required='N'/>
   <field name='MaxFloor' required='N'/>
   <field name='LastQty' required='N'/>
   <field name='LastPx' required='N'/>
   <field name='LeavesQty' required='Y'/>
   <field name='CumQty' required='Y'/>
   <field name='AvgPx' required='Y'/>
   <field name='TransactTime' required='N'/>
   <field name='Commission' required='N'/>
   <field name='CommType' required='N'/>
   <field name='CommCurrency' required='N'/>
   <field name='PositionEffect' required='N'/>
   <field name='LastLiquidityInd' required='N'/>
   <field name='Text' required='N'/>
  </message>
  <message name='OrderCancelReject' msgtype='9' msgcat='app'>
   <field name='OrderID' required='Y'/>
   <field name='ClOrdID' required='Y'/>
   <field name='OrigClOrdID' required='Y'/>
   <field name='OrdStatus' required='Y'/>
   <field name='Account' required='N'/>
   <field name='TransactTime' required='N'/>
   <field name='CxlRejResponseTo' required='Y'/>
   <field name='CxlRejReason' required='N'/>
   <field name='Text' required='N'/>
  </message>
  <message name='OrderMassCancelReport' msgtype='r' msgcat='app'>
   <field name='ClOrdID' required='N'/>
   <field name='OrderID' required='Y'/>
   <field name='MassCancelRequestType' required='Y'/>
   <field name='MassCancelResponse' required='Y'/>
   <field name='MassCancelRejectReason' required='N'/>
   <field name='TotalAffectedOrders' required='N'/>
   <field name='Account' required='N'/>
   <field name='Symbol' required='N'/>
   <field name='TransactTime' required='N'/>
   <field name='Text' required='N'/>
  </message>
  <message name='TradeCaptureReportRequest' msgtype='AD' msgcat='app'>
   <field name='TradeRequestID' required='Y'/>
   <field name='TradeRequestType' required='Y'/>
   <field name='Account' required='N'/>
   <field name='Symbol' required='N'/>
   <group name='NoDates' required='N'>
    <field name='TransactTime' required='Y'/>
   </group>
  </message>
  <message name='TradeCaptureReportRequestAck' msgtype='AQ' msgcat='app'>
   <field name='TradeRequestID' required='Y'/>
   <field name='TradeRequestType' required='Y'/>
   <field name='TotNumTradeReports' required='N'/>
   <field name='TradeRequestResult' required='Y'/>
   <field name='TradeRequestStatus' required='Y'/>
   <field name='Symbol' required='N'/>
   <field name='Text' required='N'/>
  </message>
  <message name='TradeCaptureReport' msgtype='AE' msgcat='app'>
   <field name='TradeReportID' required='Y'/>
   <field name='TradeRequestID' required='N'/>
   <field name='TradeRequestType' required='N'/>
   <field name='TotNumTradeReports' required='N'/>
   <field name='LastRptRequested' required='N'/>
   <field name='ExecID' required='N'/>
   <field name='SecondaryExecID' required='N'/>
   <field name='PreviouslyReported' required='Y'/>
   <field name='Symbol' required='Y'/>
   <field name='LastQty' required='Y'/>
   <field name='LastPx' required='Y'/>
   <field name='TradeDate' required='Y'/>
   <field name='TransactTime' required='Y'/>
   <group name='NoSides' required='Y'>
    <field name='Side' required='Y'/>
    <field name='OrderID' required='Y'/>
    <field name='ClOrdID' required='N'/>
    <field name='Account' required='N'/>
    <field name='Commission' required='N'/>
    <field name='CommType' required='N'/>
    <field name='CommCurrency' required='N'/>
   </group>
  </message>
  <message name='SecurityListRequest' msgtype='x' msgcat='app'>
   <field name='SecurityReqID' required='Y'/>
   <field name='SecurityListRequestType' required='Y'/>
   <field name='Symbol' required='N'/>
   <field name='SubscriptionRequestType' required='N'/>
  </message>
  <message name='SecurityList' msgtype='y' msgcat='app'>
   <field name='SecurityReqID' required='Y'/>
   <field name='SecurityResponseID' required='Y'/>
   <field name='SecurityRequestResult' required='Y'/>
   <field name='TotNoRelatedSym' required='N'/>
   <field name='LastFragment' required='N'/>
   <group name='NoRelatedSym' required='N'>
    <field name='Symbol' required='N'/>
    <field name='MaturityDate' required='N'/>
    <field name='ContractMultiplier' required='N'/>
    <field name='Currency' required='N'/>
    <field name='TradingSessionID' required='N'/>
    <field name='TradingSessionSubID' required='N'/>
    <field name='Text' required='N'/>
   </group>
  </message>
  <message name='MarketDataRequest' msgtype='V' msgcat='app'>
   <field name='MDReqID' required='Y'/>
   <field name='SubscriptionRequestType' required='Y'/>
   <field name='MarketDepth' required='Y'/>
   <field name='MDUpdateType' required='N'/>
   <field name='AggregatedBook' required='N'/>
   <group name='NoMDEntryTypes' required='Y'>
    <field name='MDEntryType' required='Y'/>
   </group>
   <group name='NoRelatedSym' required='Y'>
    <field name='Symbol' required='Y'/>
   </group>
  </message>
  <message name='MarketDataSnapshotFullRefresh' msgtype='W' msgcat='app'>
   <field name='MDReqID' required='N'/>
   <field name='Symbol' required='Y'/>
   <group name='NoMDEntries' required='Y'>
    <field name='MDEntryType' required='Y'/>
    <field name='MDEntryPx' required='N'/>
    <field name='MDEntrySize' required='N'/>
    <field name='MDEntryDate' required='N'/>
    <field name='MDEntryTime' required='N'/>
    <field name='NumberOfOrders' required='N'/>
   </group>
  </message>
  <message name='MarketDataIncrementalRefresh' msgtype='X' msgcat='app'>
   <field name='MDReqID' required='N'/>
   <group name='NoMDEntries' required='Y'>
    <field name='MDUpdateAction' required='Y'/>
    <field name='MDEntryType' required='N'/>
    <field name='MDEntryID' required='N'/>
    <field name='Symbol' required='N'/>
    <field name='MDEntryPx' required='N'/>
    <field name='MDEntrySize' required='N'/>
    <field name='MDEntryDate' required='N'/>
    <field name='MDEntryTime' required='N'/>
    <field name='NumberOfOrders' required='N'/>
   </group>
  </message>
  <message name='MarketDataRequestReject' msgtype='Y' msgcat='app'>
   <field name='MDReqID' required='Y'/>
   <field name='MDReqRejReason' required='N'/>
   <field name='Text' required='N'/>
  </message>
 </messages>
 <trailer>
  <field name='CheckSum' required='Y'/>
 </trailer>
 <components/>
 <fields>
  <field number='1' name='Account' type='STRING'/>
  <field number='6' name='AvgPx' type='PRICE'/>
  <field number='7' name='BeginSeqNo' type='SEQNUM'/>
  <field number='8' name='BeginString' type='STRING'/>
  <field number='9' name='BodyLength' type='LENGTH'/>
  <field number='10' name='CheckSum' type='STRING'/>
  <field number='11' name='ClOrdID' type='STRING'/>
  <field number='12' name='Commission' type='AMT'/>
  <field number='13' name='CommType' type='CHAR'/>
  <field number='14' name='CumQty' type='QTY'/>
  <field number='15' name='Currency' type='CURRENCY'/>
  <field number='16' name='EndSeqNo' type='SEQNUM'/>
  <field number='17' name='ExecID' type='STRING'/>
  <field number='18' name='ExecInst' type='MULTIPLEVALUESTRING'/>
  <field number='19' name='ExecRefID' type='STRING'/>
  <field number='21' name='HandlInst' type='CHAR'/>
  <field number='31' name='LastPx' type='PRICE'/>
  <field number='32' name='LastQty' type='QTY'/>
  <field number='34' name='MsgSeqNum' type='SEQNUM'/>
  <field number='35' name='MsgType' type='STRING'/>
  <field number='36' name='NewSeqNo' type='SEQNUM'/>
  <field number='37' name='OrderID' type='STRING'/>
  <field number='38' name='OrderQty' type='QTY'/>
  <field number='39' name='OrdStatus' type='CHAR'/>
  <field number='40' name='OrdType' type='CHAR'/>
  <field number='41' name='OrigClOrdID' type='STRING'/>
  <field number='43' name='PossDupFlag' type='BOOLEAN'/>
  <field number='44' name='Price' type='PRICE'/>
  <field number='45' name='RefSeqNum' type='SEQNUM'/>
  <field number='49' name='SenderCompID' type='STRING'/>
  <field number='52' name='SendingTime' type='UTCTIMESTAMP'/>
  <field number='54' name='Side' type='CHAR'/>
  <field number='55' name='Symbol' type='STRING'/>
  <field number='56' name='TargetCompID' type='STRING'/>
  <field number='58' name='Text' type='STRING'/>
  <field number='59' name='TimeInForce' type='CHAR'/>
  <field number='60' name='TransactTime' type='UTCTIMESTAMP'/>
  <field number='75' name='TradeDate' type='LOCALMKTDATE'/>
  <field number='77' name='PositionEffect' type='CHAR'/>
  <field number='95' name='RawDataLength' type='LENGTH'/>
  <field number='96' name='RawData' type='DATA'/>
  <field number='97' name='PossResend' type='BOOLEAN'/>
  <field number='98' name='EncryptMethod' type='INT'/>
  <field number='99' name='StopPx' type='PRICE'/>
  <field number='102' name='CxlRejReason' type='INT'/>
  <field number='103' name='OrdRejReason' type='INT'/>
  <field number='108' name='HeartBtInt' type='INT'/>
  <field number='111' name='MaxFloor' type='QTY'/>
  <field number='112' name='TestReqID' type='STRING'/>
  <field number='115' name='OnBehalfOfCompID' type='STRING'/>
  <field number='116' name='OnBehalfOfSubID' type='STRING'/>
  <field number='122' name='OrigSendingTime' type='UTCTIMESTAMP'/>
  <field number='123' name='GapFillFlag' type='BOOLEAN'/>
  <field number='128' name='DeliverToCompID' type='STRING'/>
  <field number='129' name='DeliverToSubID' type='STRING'/>
  <field number='141' name='ResetSeqNumFlag' type='BOOLEAN'/>
  <field number='144' name='OnBehalfOfLocationID' type='STRING'/>
  <field number='145' name='DeliverToLocationID' type='STRING'/>
  <field number='146' name='NoRelatedSym' type='NUMINGROUP'/>
  <field number='150' name='ExecType' type='CHAR'/>
  <field number='151' name='LeavesQty' type='QTY'/>
  <field number='231' name='ContractMultiplier' type='FLOAT'/>
  <field number='262' name='MDReqID' type='STRING'/>
  <field number='263' name='SubscriptionRequestType' type='CHAR'/>
  <field number='264' name='MarketDepth' type='INT'/>
  <field number='265' name='MDUpdateType' type='INT'/>
  <field number='266' name='AggregatedBook' type='BOOLEAN'/>
  <field number='267' name='NoMDEntryTypes' type='NUMINGROUP'/>
  <field number='268' name='NoMDEntries' type='NUMINGROUP'/>
  <field number='269' name='MDEntryType' type='CHAR'/>
  <field number='270' name='MDEntryPx' type='PRICE'/>
  <field number='271' name='MDEntrySize' type='QTY'/>
  <field number='272' name='MDEntryDate' type='UTCDATEONLY'/>
  <field number='273' name='MDEntryTime' type='UTCTIMEONLY'/>
  <field number='278' name='MDEntryID' type='STRING'/>
  <field number='279' name='MDUpdateAction' type='CHAR'/>
  <field number='281' name='MDReqRejReason' type='CHAR'/>
  <field number='320' name='SecurityReqID' type='STRING'/>
  <field number='322' name='SecurityResponseID' type='STRING'/>
  <field number='336' name='TradingSessionID' type='STRING'/>
  <field number='346' name='NumberOfOrders' type='INT'/>
  <field number='371' name='RefTagID' type='INT'/>
  <field number='372' name='RefMsgType' type='STRING'/>
  <field number='373' name='SessionRejectReason' type='INT'/>
  <field number='378' name='ExecRestatementReason' type='INT'/>
  <field number='379' name='BusinessRejectRefID' type='STRING'/>
  <field number='380' name='BusinessRejectReason' type='INT'/>
  <field number='393' name='TotNoRelatedSym' type='INT'/>
  <field number='432' name='ExpireDate' type='LOCALMKTDATE'/>
  <field number='434' name='CxlRejResponseTo' type='CHAR'/>
  <field number='479' name='CommCurrency' type='CURRENCY'/>
  <field number='527' name='SecondaryExecID' type='STRING'/>
  <field number='530' name='MassCancelRequestType' type='CHAR'/>
  <field number='531' name='MassCancelResponse' type='CHAR'/>
  <field number='532' name='MassCancelRejectReason' type='CHAR'/>
  <field number='533' name='TotalAffectedOrders' type='INT'/>
  <field number='541' name='MaturityDate' type='LOCALMKTDATE'/>
  <field number='552' name='NoSides' type='NUMINGROUP'/>
  <field number='553' name='Username' type='STRING'/>
  <field number='554' name='Password' type='STRING'/>
  <field number='559' name='SecurityListRequestType' type='INT'/>
  <field number='560' name='SecurityRequestResult' type='INT'/>
  <field number='568' name='TradeRequestID' type='STRING'/>
  <field number='569' name='TradeRequestType' type='INT'/>
  <field number='570' name='PreviouslyReported' type='BOOLEAN'/>
  <field number='571' name='TradeReportID' type='STRING'/>
  <field number='580' name='NoDates' type='NUMINGROUP'/>
  <field number='584' name='MassStatusReqID' type='STRING'/>
  <field number='585' name='MassStatusReqType' type='INT'/>
  <field number='625' name='TradingSessionSubID' type='STRING'/>
  <field number='636' name='WorkingIndicator' type='BOOLEAN'/>
  <field number='748' name='TotNumTradeReports' type='INT'/>
  <field number='749' name='TradeRequestResult' type='INT'/>
  <field number='750' name='TradeRequestStatus' type='INT'/>
  <field number='789' name='NextExpectedMsgSeqNum' type='SEQNUM'/>
  <field number='790' name='OrdStatusReqID' type='STRING'/>
  <field number='851' name='LastLiquidityInd' type='INT'/>
  <field number='893' name='LastFragment' type='BOOLEAN'/>
  <field number='911' name='TotNumReports' type='INT'/>
  <field number='912' name='LastRptRequested' type='BOOLEAN'/>
  <field number='8013' name='CancelOrdersOnDisconnect' type='BOOLEAN'/>
 </fields>
</fix>
